<script lang="ts">
  // The fleet as a picture: nodes, their VMs, and where the last change is in force.
  import { SvelteMap } from 'svelte/reactivity';
  import { crossfade } from 'svelte/transition';
  import { alarm, severityOf } from '../../lib/alarm.svelte';
  import { get } from '../../lib/api';
  import { language, t } from '../../lib/i18n.svelte';
  import { kindName } from '../../lib/incidents';
  import { Live } from '../../lib/live.svelte';
  import { categories, lookOf, summarize, type MapVM } from '../../lib/map';
  import { href } from '../../lib/router.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { stopped } from '../../lib/restriction';
  import { num, visible, vmTitle, waitsFor } from '../../lib/text';
  import { span } from '../../lib/time';
  import type { Block, Page, VMState } from '../../lib/types';
  import { mapTexts } from '../../texts/map';
  import Icon from '../common/Icon.svelte';
  import Said from '../common/Said.svelte';
  import Name from '../common/Name.svelte';
  import TargetName from '../blocks/TargetName.svelte';
  import UpToDate from '../nodes/UpToDate.svelte';

  let { vms }: { vms: MapVM[] } = $props();
  const calm = matchMedia('(prefers-reduced-motion: reduce)').matches;
  const [leave, arrive] = crossfade({ duration: calm ? 0 : 700 });

  const sorted = $derived([...fleet.nodes].filter((n) => n.state !== 'retired' || n.vms > 0).sort((a, b) => (a.zone ?? '').localeCompare(b.zone ?? '') || a.id.localeCompare(b.id)));
  /** A small fleet shows every VM. A larger one shows counts, and the VMs that need attention. */
  const listAll = $derived(vms.length <= 60);
  const byNode = $derived(summarize(vms, listAll));
  /** How many VMs a node lists, once the user has asked for more. */
  const limits = new SvelteMap<string, number>();

  // Changes that some kernels may not have. They are only read while a node has a problem, because otherwise all kernels have them at once.
  const well = $derived(fleet.members.every((n) => n.healthy && fleet.late(n) === 0));
  const mostWaiting = 4;
  const changes = new Live<Block[]>(async (signal) => (well ? [] : (await get<Page<Block>>('/v1/blocks', { state: 'all', waits: true, ban: false, order: 'desc', limit: 50 }, { signal })).items), {
    of: () => well, since: () => fleet.rev.blocks + fleet.rev.standing,
  });
  const waiting = (node: string) => (changes.value ?? []).filter((b) => waitsFor(b).includes(node));

  /** Longer names of VMs are shortened. A link's accessible name must contain the same text, or voice control can't find the link. */
  const shownLength = 22;

  function words(v: MapVM, nameLength: number): string {
    const w = [...(alarm.byVM.get(v.id) ?? []).map((i) => kindName(i.kind)), t().vmStates[v.state as VMState]];
    const effects = v.level === 'partial' && v.restriction ? stopped(v.restriction).slice(0, 3) : [];
    if (v.unconfirmed) w.push(t().restriction.notYet);
    else if (v.level) w.push([v.only_protects ? t().protection.active : t().restriction[v.level], ...effects].join(': '));
    if (v.planned) w.push(t().vms.pendingBlock);
    if (v.destination) w.push('→ ' + visible(v.destination, 30));
    return `${visible(vmTitle(v), nameLength)}: ${w.join(', ')}`;
  }
</script>

{#snippet vm(v: MapVM, ghost: boolean)}
  {@const incidents = alarm.byVM.get(v.id)}
  <a class="vm {lookOf(v)}" class:ghost href={href('vms', v.id)} title={words(v, 60)} aria-label={words(v, shownLength)} data-vm={v.id} data-severity={incidents && severityOf(incidents)}>
    {#if incidents}<Icon name="siren" />{:else if v.unconfirmed}<Icon name="warn" />{:else if v.only_protects}<Icon name="shield" />{:else}<span class="dot"></span>{/if}<Name text={vmTitle(v)} max={shownLength} />{#if v.state === 'migrating'}<Icon name="move" />{/if}
  </a>
{/snippet}

{#snippet contents(node: string)}
  {@const summary = byNode.get(node)}
  {@const listed = summary?.listed ?? []}
  {#if listAll}
    {@const here = listed.filter((v) => v.node === node)}
    <div class="vms">
      {#each here as v (v.id)}<span in:arrive={{ key: v.id }} out:leave={{ key: v.id }}>{@render vm(v, false)}</span>{/each}
      {#each listed.filter((v) => v.node !== node) as v (v.id)}{@render vm(v, true)}{/each}
    </div>
  {:else if summary}
    {@const limit = limits.get(node) ?? (sorted.length > 24 ? 2 : 4)}
    <ul class="counts small">
      {#each categories as category (category)}
        {@const count = summary.counts[category]}
        {#if count}
          <li class={category} data-count={count}>
            <span class="dot"></span>{mapTexts().counts[category]}<b class="num">{num(count, language.lang)}</b>
          </li>
        {/if}
      {/each}
    </ul>
    <div class="vms">
      {#each listed.slice(0, limit) as v (v.id)}{@render vm(v, v.destination === node && v.node !== node)}{/each}
      {#if listed.length > limit}
        <button type="button" class="btn small quiet" onclick={() => limits.set(node, limit + 50)}>
          {mapTexts().more(num(listed.length - limit, language.lang))}
        </button>
      {/if}
    </div>
  {/if}
{/snippet}

<section class="panel" aria-label={t().map.title}>
  <header>
    <h2>{t().map.title}</h2>
    <ul class="legend small" aria-label={t().map.legend}>
      <li><span class="bad"><Icon name="siren" /></span>{t().cells.legend.incident.bad}</li>
      <li class="run"><span class="dot"></span>{t().vmStates.running}</li><li class="blocked"><span class="dot"></span>{t().vms.blocked}</li><li class="pending"><span class="dot"></span>{t().vms.pendingBlock}</li><li class="moving"><span class="dot"></span>{t().vmStates.migrating}</li><li class="lost"><span class="dot"></span>{t().vmStates.lost}</li>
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
          {#if n.zone}<Name text={n.zone} max={20} />{' · '}{/if}<a href="/vms?node={encodeURIComponent(n.id)}">{t().map.vms(num(n.vms, language.lang))}</a>{#if n.state && n.state !== 'active'} · <b class="warn">{t().nodeStates[n.state]}</b>{/if}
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
        {@render contents(n.id)}
        {#if !n.vms && !byNode.has(n.id)}<span class="small muted">{t().map.noVMs}</span>{/if}
      </article>
    {/each}
    {#if byNode.has('')}
      <article class="node away" aria-label={t().map.nowhere}>
        <header><span class="name">{t().map.nowhere}</span></header>
        {@render contents('')}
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
  .vms { display: flex; align-items: center; flex-wrap: wrap; gap: 4px; }
  .vms > span { display: inline-flex; }
  .vm {
    display: inline-flex; align-items: center; gap: 6px; color: var(--text); border-radius: 5px;
    padding: 2px 8px; background: var(--surface); border: 1px solid var(--line); font-size: .9rem;
  }
  .vm:hover { background: var(--hover); text-decoration: none; }
  .vm.blocked { border-color: var(--blocked); background: var(--blocked-soft); }
  .vm.blocked:not(.partly) { background: var(--blocked); color: var(--surface); font-weight: 700; }
  .vm.blocked:not(.partly) .dot { background: var(--surface); }
  .vm.pending { border-color: var(--pending); background: var(--pending-soft); }
  .vm.moving { border-color: var(--move); }
  .vm[data-severity='bad'] { color: var(--bad); background: var(--bad-soft); border-color: var(--bad); font-weight: 700; }
  .vm[data-severity='warn'] { color: var(--warn); background: var(--warn-soft); border-color: var(--warn); }
  .dot { width: 9px; height: 9px; border-radius: 3px; background: var(--calm); flex: none; }
  .blocked .dot { background: var(--blocked); }
  .blocked.partly .dot { background: linear-gradient(135deg, var(--blocked) 50%, var(--surface) 50%); box-shadow: inset 0 0 0 1px var(--blocked); }
  .pending .dot { background: var(--pending); }
  .moving .dot { background: var(--move); border-radius: 50%; animation: pulse 1s infinite alternate; }
  .blocked.moving .dot { background: var(--blocked); }
  .lost .dot { background: none; border: 2px solid var(--lost); }
  .off .dot { background: var(--lost); }
  .ghost { border-style: dashed !important; opacity: .75; }
  @keyframes pulse { to { opacity: .35; } }
  .counts li { display: flex; align-items: center; gap: 6px; }
  .counts b { margin-left: auto; }
  .incident .dot { background: var(--bad); }
</style>
