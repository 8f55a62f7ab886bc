<script lang="ts">
  // The fleet as a picture: nodes, their VMs, and where the last change is in force.
  import { crossfade } from 'svelte/transition';
  import { alarm, severityOf } from '../lib/alarm.svelte';
  import { get } from '../lib/api';
  import { language, t } from '../lib/i18n.svelte';
  import { kindName } from '../lib/incidents';
  import { Live } from '../lib/live.svelte';
  import { href } from '../lib/router.svelte';
  import { fleet } from '../lib/state.svelte';
  import { stopped } from '../lib/restriction';
  import { num, visible, vmTitle, waitsFor } from '../lib/text';
  import { span } from '../lib/time';
  import type { Block, Page, VM } from '../lib/types';
  import Icon from './Icon.svelte';
  import Said from './Said.svelte';
  import Name from './Name.svelte';
  import TargetName from './TargetName.svelte';
  import UpToDate from './UpToDate.svelte';

  const calm = matchMedia('(prefers-reduced-motion: reduce)').matches;
  const [leave, arrive] = crossfade({ duration: calm ? 0 : 700 });

  const sorted = $derived([...fleet.nodes].filter((n) => n.state !== 'retired' || n.vms > 0).sort((a, b) => (a.zone ?? '').localeCompare(b.zone ?? '') || a.id.localeCompare(b.id)));
  const byNode = $derived.by(() => {
    const m = new Map<string, VM[]>();
    const add = (id: string, v: VM) => {
      const row = m.get(id);
      if (row) row.push(v);
      else m.set(id, [v]);
    };
    for (const v of fleet.vms.values()) if (v.state !== 'gone') add(v.node, v);
    for (const row of m.values()) row.sort((a, b) => (a.name || a.id).localeCompare(b.name || b.id));
    return m;
  });
  const arriving = $derived.by(() => {
    const m = new Map<string, VM[]>();
    for (const v of fleet.vms.values()) {
      if (!v.destination || v.destination === v.node) continue;
      const row = m.get(v.destination);
      if (row) row.push(v);
      else m.set(v.destination, [v]);
    }
    return m;
  });
  const named = $derived(fleet.vms.size <= 90);
  const moves = $derived(fleet.vms.size <= 600);
  const nowhere = $derived(byNode.get('') ?? []);
  const pendingVMs = $derived(new Set(fleet.due.filter((d) => d.what === 'start' && d.block.target.vm).map((d) => d.block.target.vm)));

  // Changes that some kernels may not have. They are only read while a node has a problem, because otherwise all kernels have them at once.
  const well = $derived(fleet.members.every((n) => n.healthy && fleet.late(n) === 0));
  const mostWaiting = 4;
  const changes = new Live<Block[]>(async (signal) => (well ? [] : (await get<Page<Block>>('/v1/blocks', { state: 'all', waits: true, ban: false, order: 'desc', limit: 50 }, { signal })).items), {
    of: () => well, since: () => fleet.rev.blocks + fleet.rev.standing,
  });
  const waiting = (node: string) => (changes.value ?? []).filter((b) => waitsFor(b).includes(node));

  function look(v: VM): string {
    if (v.state === 'lost') return 'lost';
    if (v.state === 'migrating') return v.blocked ? 'held moving' : 'moving';
    if (v.blocked) return v.restriction.level === 'partial' ? 'held partly' : 'held';
    if (pendingVMs.has(v.id)) return 'pending';
    if (v.state === 'stopped' || v.state === 'declared') return 'off';
    return 'run';
  }
  function words(v: VM): string {
    const w = [...(alarm.byVM.get(v.id) ?? []).map((i) => kindName(i.kind)), t().vmStates[v.state]];
    if (v.blocked && v.restriction.not_in_force) w.push(t().restriction.notYet);
    else if (v.blocked) w.push(v.restriction.level === 'partial' ? [t().restriction.partial, ...stopped(v.restriction).slice(0, 3)].join(': ') : t().restriction.full);
    else if (pendingVMs.has(v.id)) w.push(t().vms.pendingHold);
    if (v.destination) w.push('→ ' + visible(v.destination, 30));
    return `${visible(vmTitle(v), 60)}: ${w.join(', ')}`;
  }
</script>

{#snippet vm(v: VM, ghost: boolean)}
  {@const incidents = alarm.byVM.get(v.id)}
  <a class="vm {look(v)}" class:named class:ghost href={href('vms', v.id)} title={words(v)} aria-label={words(v)} data-vm={v.id} data-severity={incidents && severityOf(incidents)}>
    {#if incidents}<Icon name="siren" />{:else}<span class="dot"></span>{/if}{#if named}<Name text={vmTitle(v)} max={22} />{#if v.state === 'migrating'}<Icon name="move" />{/if}{/if}
  </a>
{/snippet}

<section class="panel" aria-label={t().map.title}>
  <header>
    <h2>{t().map.title}</h2>
    <ul class="legend small" aria-label={t().map.legend}>
      <li><span class="bad"><Icon name="siren" /></span>{t().cells.legend.incident.bad}</li>
      <li class="run"><span class="dot"></span>{t().vmStates.running}</li><li class="held"><span class="dot"></span>{t().vms.held}</li><li class="pending"><span class="dot"></span>{t().vms.pendingHold}</li><li class="moving"><span class="dot"></span>{t().vmStates.migrating}</li><li class="lost"><span class="dot"></span>{t().vmStates.lost}</li>
    </ul>
  </header>
  <div class="map" class:many={sorted.length > 24}>
    {#each sorted as n (n.id)}
      <article class="node" class:sick={!n.healthy} class:away={n.state === 'retired'} data-node={n.id} aria-label={n.name || n.id}>
        <header>
          <span class="health {n.healthy ? 'ok' : 'bad'}"><Icon name={n.healthy ? 'check' : 'warn'} label={n.healthy ? t().nodes.healthy : t().nodes.unhealthy} /></span>
          <a href={href('nodes', n.id)} class="name"><Name text={n.name || n.id} max={30} /></a>
        </header>
        <div class="sub small muted">
          {#if n.zone}<Name text={n.zone} max={20} />{' · '}{/if}{t().map.vms(num(n.vms, language.lang))}{#if n.state && n.state !== 'active'} · <b class="warn">{t().nodeStates[n.state]}</b>{/if}
          <span class="kernel"><UpToDate node={n} /></span>
        </div>
        {#if !n.healthy && (n.problem || n.last_heard)}<p class="small bad">{#if n.problem}<Said text={n.problem} max={160} />{:else if n.last_heard}{t().map.silent(span(Date.now() - Date.parse(n.last_heard), t().time.units))}{/if}</p>{/if}
        {#if !well}
          {@const late = waiting(n.id)}
          {#if late.length}
            <ul class="small waits" data-waits={late.length}>
              {#each late.slice(0, mostWaiting) as b (b.id)}<li><TargetName target={b.target} name={b.vm_name} label={b.target_label} />: <a class="warn" href={href('blacklist', b.id)}>{b.state === 'active' ? t().flight.notBlocked : t().flight.notLifted}</a></li>{/each}
              {#if late.length > mostWaiting}<li>+{num(late.length - mostWaiting, language.lang)}</li>{/if}
            </ul>
          {/if}
        {/if}
        {#if fleet.drawn}
          {@const on = byNode.get(n.id) ?? []}
          {@const coming = arriving.get(n.id) ?? []}
          <div class="vms" class:named>
            {#if moves}
              {#each on as v (v.id)}<span in:arrive={{ key: v.id }} out:leave={{ key: v.id }}>{@render vm(v, false)}</span>{/each}
            {:else}
              {#each on as v (v.id)}{@render vm(v, false)}{/each}
            {/if}
            {#each coming as v (v.id)}{@render vm(v, true)}{/each}
            {#if !on.length && !coming.length}<span class="small muted">{t().map.noVMs}</span>{/if}
          </div>
        {:else}
          {@const c = fleet.counts.get(n.id)}
          {#if c && c.vms > 0}
            <svg class="bar" viewBox="0 0 100 6" preserveAspectRatio="none" role="img" aria-label={t().map.bar(c.vms, c.held, c.migrating, c.lost)}>
              <title>{t().map.bar(c.vms, c.held, c.migrating, c.lost)}</title>
              <rect class="run" width="100" height="6" />
              <rect class="held" width={(100 * c.held) / c.vms} height="6" />
              <rect class="moving" x={(100 * c.held) / c.vms} width={(100 * c.migrating) / c.vms} height="6" />
              <rect class="lost" x={(100 * (c.held + c.migrating)) / c.vms} width={(100 * c.lost) / c.vms} height="6" />
            </svg>
          {/if}
        {/if}
      </article>
    {/each}
    {#if !fleet.drawn && fleet.counts.get('')?.vms}
      <article class="node away" aria-label={t().map.nowhere}><header><span class="name">{t().map.nowhere}</span></header><div class="sub small muted">{t().map.vms(num(fleet.counts.get('')!.vms, language.lang))}</div></article>
    {/if}
    {#if nowhere.length}
      <article class="node away" aria-label={t().map.nowhere}>
        <header><span class="name">{t().map.nowhere}</span></header>
        <div class="vms" class:named>{#each nowhere as v (v.id)}{@render vm(v, false)}{/each}</div>
      </article>
    {/if}
  </div>
</section>

<style>
  .legend { display: flex; flex-wrap: wrap; gap: 4px 12px; color: var(--muted); }
  .legend li { display: flex; align-items: center; gap: 5px; }
  .map { display: grid; grid-template-columns: repeat(auto-fill, minmax(min(100%, 250px), 1fr)); gap: 10px; padding: 12px; }
  .map.many { grid-template-columns: repeat(auto-fill, minmax(min(100%, 170px), 1fr)); gap: 6px; }
  .node { border: 1px solid var(--line); border-radius: var(--radius); background: var(--raised); padding: 10px 12px; display: flex; flex-direction: column; gap: 6px; min-width: 0; contain: layout; }
  .node.sick { border-color: var(--bad); }
  .node.away { border-style: dashed; }
  .node header { display: flex; align-items: center; gap: 7px; }
  .node .name { font-weight: 650; color: var(--text); min-width: 0; flex: 1; }
  .sub b { font-weight: 600; color: var(--text); }
  .sub { display: flex; flex-wrap: wrap; gap: 0 5px; }
  .kernel { margin-left: auto; }
  .vms { display: flex; flex-wrap: wrap; gap: 4px; }
  .vms > span { display: inline-flex; }
  .vm { display: inline-flex; align-items: center; gap: 6px; color: var(--text); border-radius: 5px; padding: 3px; }
  .vm.named { padding: 2px 8px; background: var(--surface); border: 1px solid var(--line); font-size: .9rem; }
  .vm:hover { background: var(--hover); text-decoration: none; }
  .vm.named.held { border-color: var(--held); background: var(--held-soft); }
  .vm.named.held:not(.partly) { background: var(--held); color: var(--surface); font-weight: 700; }
  .vm.named.held:not(.partly) .dot { background: var(--surface); }
  .vm.named.pending { border-color: var(--pending); background: var(--pending-soft); }
  .vm.named.moving { border-color: var(--move); }
  .vm[data-severity='bad'] { color: var(--bad); background: var(--bad-soft); border-color: var(--bad); font-weight: 700; }
  .vm[data-severity='warn'] { color: var(--warn); background: var(--warn-soft); border-color: var(--warn); }
  .vm[data-severity]:not(.named) { padding: 0; }
  .dot { width: 9px; height: 9px; border-radius: 3px; background: var(--calm); flex: none; }
  .held .dot { background: var(--held); }
  .held.partly .dot { background: linear-gradient(135deg, var(--held) 50%, var(--surface) 50%); box-shadow: inset 0 0 0 1px var(--held); }
  .pending .dot { background: var(--pending); }
  .moving .dot { background: var(--move); border-radius: 50%; animation: pulse 1s infinite alternate; }
  .held.moving .dot { background: var(--held); }
  .lost .dot { background: none; border: 2px solid var(--lost); }
  .off .dot { background: var(--lost); }
  .ghost { border-style: dashed !important; opacity: .75; }
  @keyframes pulse { to { opacity: .35; } }
  .bar { width: 100%; height: 8px; border-radius: 4px; }
  rect.run { fill: var(--calm); } rect.held { fill: var(--held); } rect.moving { fill: var(--move); } rect.lost { fill: var(--lost); }
</style>
