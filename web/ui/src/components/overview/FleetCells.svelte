<script lang="ts">
  // The whole fleet on a canvas: a cell for each VM, which the user can group and colour. Below it is the name of the VM under the cursor; a click opens the VM.
  import { untrack } from 'svelte';
  import { alarm } from '../../lib/alarm.svelte';
  import { get } from '../../lib/api';
  import { cellAt, labelsOf, layOut } from '../../lib/cells';
  import { language, look, t } from '../../lib/i18n.svelte';
  import { Live } from '../../lib/live.svelte';
  import { levelOf } from '../../lib/map';
  import { href, router } from '../../lib/router.svelte';
  import { num, visible, vmTitle } from '../../lib/text';
  import type { Traffic, VMOverview } from '../../lib/types';
  let { vms }: { vms: VMOverview[] } = $props();
  const height = 300;
  /** The names of the groups are to the right of the cells. */
  const labelWidth = 110;
  const labelHeight = 15;
  let width = $state(800);
  let canvas: HTMLCanvasElement | undefined = $state();
  let group = $state<'node' | 'owner'>('node');
  let colour = $state<'level' | 'traffic' | 'incident'>('level');
  let under = $state.raw<VMOverview | null>(null);
  const busy = new Live(async (signal) => (colour === 'traffic' ? new Map((await get<Traffic>('/v1/traffic', { limit: 500 }, { signal })).vms.map((v) => [v.vm, v.in.bytes + v.out.bytes])) : null), { of: () => colour, since: () => 0, everyMs: 5000 });
  const sorted = $derived([...vms].sort((a, b) => (a[group] ?? '').localeCompare(b[group] ?? '') || (a.name || a.id).localeCompare(b.name || b.id)));
  const plan = $derived(layOut(sorted.map((v) => v[group] ?? ''), width - labelWidth, height));

  function restrictionText(v: VMOverview): string {
    if (!v.level) return '';
    if (v.unconfirmed) return `· ${t().restriction.notYet}`;
    return `· ${v.only_protects ? t().protection.active : t().restriction[v.level]}`;
  }
  function paint(v: VMOverview): string {
    if (colour === 'incident') return alarm.byVM.has(v.id) ? 'bad' : 'calm';
    if (colour === 'traffic') {
      const bits = 8 * (busy.value?.get(v.id) ?? 0);
      return bits >= 1e8 ? 'warn' : bits >= 1e6 ? 'accent' : 'calm';
    }
    if (v.unconfirmed || alarm.byVM.has(v.id)) return 'bad';
    if (levelOf(v)) return v.level === 'full' ? 'blocked' : 'accent';
    return v.state === 'lost' ? 'warn' : v.state === 'running' || v.state === 'migrating' ? 'calm' : 'line';
  }
  $effect(() => {
    const ctx = canvas?.getContext('2d');
    void look.theme;
    void look.dark;
    if (!canvas || !ctx) return;
    const scale = devicePixelRatio;
    canvas.width = width * scale;
    canvas.height = height * scale;
    ctx.scale(scale, scale);
    // Cells are drawn colour by colour, because changing the colour takes longer than filling a cell.
    const byColour = new Map<string, number[]>();
    sorted.forEach((v, i) => {
      const name = paint(v);
      const cells = byColour.get(name);
      if (cells) cells.push(i);
      else byColour.set(name, [i]);
    });
    const style = getComputedStyle(canvas);
    const gap = plan.size > 3 ? 1 : 0;
    for (const [name, cells] of byColour) {
      ctx.fillStyle = style.getPropertyValue(`--${name}`);
      for (const i of cells) {
        const at = plan.places[i]!;
        ctx.fillRect((at % plan.columns) * plan.size, Math.floor(at / plan.columns) * plan.size, plan.size - gap, plan.size - gap);
      }
    }
    ctx.font = `12px ${style.fontFamily}`;
    ctx.textBaseline = 'top';
    ctx.fillStyle = style.getPropertyValue('--muted');
    for (const { name, y } of labelsOf(plan, sorted.map((v) => v[group] ?? ''), labelHeight)) {
      if (y + labelHeight <= height) ctx.fillText(visible(name, 14) || '–', width - labelWidth + 8, y, labelWidth - 8);
    }
  });
  function find(e: MouseEvent): VMOverview | null {
    const i = untrack(() => cellAt(plan, e.offsetX, e.offsetY));
    return i < 0 ? null : (sorted[i] ?? null);
  }
</script>

<section class="panel" aria-label={t().cells.title}>
  <header><h2>{t().cells.title}</h2>
    <select aria-label={t().cells.group} bind:value={group}><option value="node">{t().cells.groups.node}</option><option value="owner">{t().cells.groups.owner}</option></select>
    <select aria-label={t().cells.colour} bind:value={colour}>{#each ['level', 'traffic', 'incident'] as const as c (c)}<option value={c}>{t().cells.colours[c]}</option>{/each}</select></header>
  <div class="body" bind:clientWidth={null, (w) => (width = Math.max(240, (w ?? 828) - 28))}>
    <canvas
      bind:this={canvas} {height} data-cells={sorted.length} class:on={under}
      onmousemove={(e) => (under = find(e))} onmouseleave={() => (under = null)} onclick={(e) => { const v = find(e); if (v) router.go(href('vms', v.id)); }}>{t().cells.all(num(sorted.length, language.lang))}</canvas>
    <ul class="row small muted legend" aria-label={t().map.legend}>
      {#each Object.entries(t().cells.legend[colour]) as [name, text] (name)}<li><span class="key {name}"></span>{text}</li>{/each}
    </ul>
    <p class="small muted" data-under>{#if under}<strong><bdi>{visible(vmTitle(under), 60)}</bdi></strong> {[under.owner, under.node].filter(Boolean).map((x) => visible(x ?? '', 40)).join(' · ')} {restrictionText(under)}{:else}<a href="/vms">{t().cells.all(num(sorted.length, language.lang))}</a>{/if}</p>
  </div>
</section>

<style>
  select { width: auto; }
  canvas { width: 100%; height: 300px; display: block; }
  canvas.on { cursor: pointer; }
  p, .legend { padding-top: 8px; }
  .legend { gap: 4px 14px; }
  .key { display: inline-block; width: 9px; height: 9px; margin-right: 5px; border-radius: 2px; background: var(--calm); }
  .key.blocked { background: var(--blocked); }
  .key.accent { background: var(--accent); }
  .key.warn { background: var(--warn); }
  .key.bad { background: var(--bad); }
  .key.line { background: var(--line); }
</style>
