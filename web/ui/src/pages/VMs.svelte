<script lang="ts">
  // All VMs. There can be very many, so the node searches and sorts them, and the page has only the visible rows.
  import AccountName from '../components/accounts/AccountName.svelte';
  import { untrack } from 'svelte';
  import { SvelteMap } from 'svelte/reactivity';
  import Empty from '../components/tables/Empty.svelte';
  import Filters from '../components/tables/Filters.svelte';
  import Icon from '../components/common/Icon.svelte';
  import IncidentBadge from '../components/incidents/IncidentBadge.svelte';
  import Later from '../components/common/Later.svelte';
  import Loading from '../components/common/Loading.svelte';
  import Name from '../components/common/Name.svelte';
  import Problem from '../components/common/Problem.svelte';
  import Do from '../components/forms/Do.svelte';
  import Restriction from '../components/blocks/Restriction.svelte';
  import SaveCSV from '../components/tables/SaveCSV.svelte';
  import { alarm } from '../lib/alarm.svelte';
  import type { Choice } from '../lib/choices';
  import { ofVMs } from '../lib/columns';
  import { language, t } from '../lib/i18n.svelte';
  import { later } from '../lib/later';
  import { Paged } from '../lib/paged.svelte';
  import { href, router } from '../lib/router.svelte';
  import type { Searched } from '../lib/searched.svelte';
  import { fleet, readAllPages } from '../lib/state.svelte';
  import { num, short, visible, vmTitle } from '../lib/text';
  import type { VM, VMState } from '../lib/types';
  import { ui } from '../lib/ui.svelte';

  const found = new Paged<VM>('/v1/vms', 200, () => fleet.rev.vms + fleet.rev.blocks);
  let searched = $state.raw<Searched<VM>>();
  const list = $derived(searched ?? found);
  const readAll = () => searched?.all(query) ?? readAllPages<VM>('/v1/vms', query);
  /** The selected VMs, also those that the present filters hide. */
  const chosen = new SvelteMap<string, Choice>();
  function tick(v: VM) {
    if (!chosen.delete(v.id)) chosen.set(v.id, { target: { vm: v.id }, name: vmTitle(v), hint: v.owner, blocked: v.blocked && !v.restriction.only_protects, on: true });
  }
  const all = $derived(list.items.length > 0 && list.items.every((v) => chosen.has(v.id)));
  /** Selects all VMs that the filters find, also those that the table has not read yet. */
  async function tickAll() {
    const every = all;
    try {
      for (const v of list.next ? await readAll() : list.items) if (chosen.has(v.id) === every) tick(v);
    } catch (e) {
      ui.fail(e);
    }
  }
  const q = $derived(router.query);
  const query = $derived({
    search: q.get('search') ?? undefined, node: q.get('node') ?? undefined, owner: q.get('owner') ?? undefined, state: q.get('state') ?? undefined,
    blocked: q.get('blocked') ?? undefined, sort: q.get('sort') ?? 'name', order: q.get('order') ?? 'asc',
  });
  const asked = $derived(q.get('search') ?? '');
  let search = $state(router.query.get('search') ?? ''); // the text in the field; the URL follows when the user stops typing
  let typing = 0;
  let settling = 0;
  let top = $state(0);
  let height = $state(600);
  let at = $state(-1);
  let box: HTMLDivElement | undefined = $state();
  let narrow = $state(false);
  const rowH = $derived(narrow ? 92 : 48);
  const states: VMState[] = ['running', 'migrating', 'stopped', 'lost', 'gone', 'declared'];
  const sorts = ['name', 'state', 'node', 'owner', 'holds'] as const;

  $effect(() => {
    void found.load(query);
    const y = (history.state as { rows?: number } | null)?.rows ?? 0; // the last scroll position, if the user comes back to this page
    top = y;
    if (box) box.scrollTop = y;
  });
  $effect(() => {
    const m = matchMedia('(max-width: 640px)');
    const set = () => (narrow = m.matches);
    set();
    m.addEventListener('change', set);
    return () => m.removeEventListener('change', set);
  });
  function typed() {
    clearTimeout(typing);
    typing = window.setTimeout(() => router.filter({ search: search.trim() }), 200);
  }
  $effect(() => {
    // A link or the search in the header may have changed the filter. A space that the user has typed at the end stays.
    if (asked !== untrack(() => search.trim())) search = asked;
    return () => clearTimeout(typing);
  });

  const from = $derived(Math.max(0, Math.floor(top / rowH) - 8));
  const to = $derived(Math.min(list.items.length, Math.ceil((top + height) / rowH) + 8));
  const rows = $derived(list.items.slice(from, to));
  $effect(() => {
    if (to > list.items.length - 60 && list.next && !list.busy) void list.more();
  });
  $effect(() => {
    if (at < 0 || !box) return;
    const y = at * rowH;
    if (y < box.scrollTop) box.scrollTop = y;
    else if (y + rowH > box.scrollTop + box.clientHeight - rowH) box.scrollTop = y + 2 * rowH - box.clientHeight;
  });

  function scrolled() {
    top = box?.scrollTop ?? 0;
    clearTimeout(settling);
    settling = window.setTimeout(() => history.replaceState({ ...(history.state as object | null), rows: top }, ''), 150);
  }
  $effect(() => {
    if (box) box.scrollTop = untrack(() => top);
    return () => clearTimeout(settling);
  });
  function sort(by: string) {
    const same = (q.get('sort') ?? 'name') === by;
    router.filter({ sort: by, order: same && (q.get('order') ?? 'asc') === 'asc' ? 'desc' : 'asc' });
  }
  function key(e: KeyboardEvent) {
    const step = { ArrowDown: 1, ArrowUp: -1, PageDown: 15, PageUp: -15 }[e.key];
    if (step) at = Math.max(0, Math.min(list.items.length - 1, at + step));
    else if (e.key === 'Home') at = 0;
    else if (e.key === 'End') at = list.items.length - 1;
    else if (e.key === 'Enter' && e.target === e.currentTarget && list.items[at]) router.go(href('vms', list.items[at]!.id));
    else return;
    e.preventDefault();
  }
  /** The column of addresses is as wide as its longest one, and names get the rest. */
  const addressLength = $derived(list.items.flatMap((v) => v.addresses.slice(0, 2)).reduce((n, a) => Math.max(n, short(a).length), 18));
  const filtered = $derived(['search', 'node', 'owner', 'state', 'blocked'].some((k) => q.get(k)));
  const look = (v: VM) => ({ running: 'plain', migrating: 'move', stopped: '', declared: '', lost: 'warn', gone: 'warn' })[v.state];
</script>

<div class="page">
  <div class="title"><h1>{t().nav.vms} {#if list.total !== undefined}<span class="badge num">{num(list.total, language.lang)}</span>{/if}</h1>
    <SaveCSV name="vms" read={readAll} columns={ofVMs} /></div>
  <Filters names={['node', 'state', 'blocked', 'owner']}>
    {#snippet field()}
      <label><span class="sr">{t().vms.search}</span><input type="search" bind:value={search} oninput={typed} placeholder={t().vms.search} maxlength="255" spellcheck="false" /></label>
    {/snippet}
    <label><span class="sr">{t().vms.node}</span><select value={q.get('node') ?? ''} onchange={(e) => router.filter({ node: e.currentTarget.value })}><option value="">{t().vms.allNodes}</option>{#each fleet.nodes as n (n.id)}<option value={n.id}>{n.name || n.id}</option>{/each}</select></label>
    <label><span class="sr">{t().vms.state}</span><select value={q.get('state') ?? ''} onchange={(e) => router.filter({ state: e.currentTarget.value })}><option value="">{t().vms.allStates}</option>{#each states as s (s)}<option value={s}>{t().vmStates[s]}</option>{/each}</select></label>
    <label><span class="sr">{t().vms.restriction}</span><select value={q.get('blocked') ?? ''} onchange={(e) => router.filter({ blocked: e.currentTarget.value })}><option value="">{t().vms.anyRestriction}</option><option value="true">{t().vms.blocked}</option><option value="false">{t().vms.free}</option></select></label>
    {#if q.get('owner')}<button type="button" class="btn" onclick={() => router.filter({ owner: '' })}>{t().vms.owner}: <AccountName id={q.get('owner') ?? ''} /> <Icon name="x" /></button>{/if}
  </Filters>
  {#if list.error}<Problem error={list.error} again={() => void list.load(query)} />{/if}
  {#if !list.loaded}
    <Loading />
  {:else if !list.items.length && !list.error}
    <section class="panel">
      {#if filtered}<Empty icon="search" title={t().vms.none}><a href="/vms">{t().vms.clear}</a></Empty>
      {:else}<Empty icon="vms" title={t().vms.empty}>{t().vms.emptyMore}</Empty>{/if}
    </section>
  {:else if list.items.length}
    {#if chosen.size}
      <div class="panel bulk row" role="status"><strong class="grow">{t().blocks.chosen(chosen.size)}</strong>
        <Do look="main" scope={fleet.blockScope} onclick={() => ui.openSeveral({ choices: [...chosen.values()], unknown: [] })}><Icon name="ban" />{t().vms.blockChosen(chosen.size)}</Do>
        <button type="button" class="btn" onclick={() => chosen.clear()}>{t().blocks.unchoose}</button></div>
    {/if}
    <div class="panel grid" style:--address={addressLength} style:--row="{rowH}px" class:ticks={fleet.sees(fleet.blockScope)} role="table" aria-label={t().nav.vms} aria-rowcount={list.total ?? -1}>
      <div role="rowgroup" class="headgroup">
        <div role="row" class="r head" aria-rowindex="1">
          {#if fleet.sees(fleet.blockScope)}<div role="columnheader" class="c-tick"><input type="checkbox" checked={all} aria-label={t().blocks.chooseAll} onchange={tickAll} /></div>{/if}
          {#each sorts as s (s)}
            {@const on = (q.get('sort') ?? 'name') === s}
            <div role="columnheader" class="c-{s}" aria-sort={on ? ((q.get('order') ?? 'asc') === 'asc' ? 'ascending' : 'descending') : 'none'}>
              <button type="button" onclick={() => sort(s)}>{t().vms.columns[s]}{#if on}<Icon name={(q.get('order') ?? 'asc') === 'asc' ? 'up' : 'down'} />{/if}</button>
            </div>
            {#if s === 'name'}<div role="columnheader" class="c-addr">{t().vms.columns.addresses}</div>{/if}
          {/each}
          <div role="columnheader" class="c-act"><span class="sr">{t().common.actions}</span></div>
        </div>
      </div>
      <!-- svelte-ignore a11y_no_noninteractive_tabindex, a11y_no_noninteractive_element_interactions -->
      <div role="rowgroup" class="scroller" class:few={list.total !== undefined && list.total <= 15} bind:this={box} bind:clientHeight={height} onscroll={scrolled} onkeydown={key} tabindex="0" aria-label={t().vms.rows}>
        <svg class="pad" width="1" height={from * rowH} aria-hidden="true"></svg>
        {#each rows as v, i (v.id)}
          <div role="row" class="r" class:at={from + i === at} aria-rowindex={from + i + 2}>
            {#if fleet.sees(fleet.blockScope)}<div role="cell" class="c-tick"><input type="checkbox" checked={chosen.has(v.id)} aria-label={t().blocks.choose(vmTitle(v))} onchange={() => tick(v)} /></div>{/if}
            <div role="cell" class="c-name" class:marked={alarm.byVM.has(v.id)}><a href={href('vms', v.id)} title={visible(vmTitle(v), 255)}><Name text={vmTitle(v)} /></a>{#if alarm.byVM.has(v.id)}<IncidentBadge vm={v.id} />{:else if v.name && v.name !== v.id}<span class="id muted small"><Name text={v.id} /></span>{/if}</div>
            <div role="cell" class="c-addr mono" title={v.addresses.map(short).join('\n')}>
              {#each v.addresses.slice(0, 2) as address, n (n)}
                <div>{short(address)}{#if !n && v.addresses.length > 2}{' '}<span class="muted">+{v.addresses.length - 2}</span>{/if}</div>
              {/each}
            </div>
            <div role="cell" class="c-state">{#if v.blocked || v.restriction.verdict === 'planned'}<span class="narrow"><Restriction of={v.restriction} brief /></span> {/if}<span class="badge {look(v)}" class:spare={(v.blocked || v.restriction.verdict === 'planned') && !['lost', 'gone', 'migrating'].includes(v.state)}>{t().vmStates[v.state]}</span></div>
            <div role="cell" class="c-node"><Name text={v.node} max={24} />{#if v.destination}{' '}<span class="move">→ <Name text={v.destination} max={20} /></span>{/if}</div>
            <div role="cell" class="c-owner">{#if v.owner}<a href={href('accounts', v.owner)}><AccountName id={v.owner} label={v.owner_label} /></a>{/if}</div>
            <div role="cell" class="c-holds"><Restriction of={v.restriction} /></div>
            <div role="cell" class="c-act" title={t().block.open}><Do look="small quiet" scope={fleet.blockScope} label={t().vms.blockOne(vmTitle(v))} onclick={() => ui.openBlock({ vm: v.id }, vmTitle(v))}><Icon name="ban" />{t().block.open}</Do></div>
          </div>
        {/each}
        <svg class="pad" width="1" height={Math.max(0, list.items.length - to) * rowH} aria-hidden="true"></svg>
      </div>
    </div>
    <p class="small muted" role="status">{t().common.shown(num(list.items.length, language.lang), list.total === undefined ? '' : num(list.total, language.lang))}</p>
  {/if}
  {#if asked}<Later load={later.vmSearch} {found} {query} use={(s?: Searched<VM>) => (searched = s)} />{/if}
</div>

<style>
  .grid { overflow: hidden; }
  .scroller { height: calc(100vh - 302px); min-height: 300px; overflow-y: auto; scrollbar-gutter: stable; contain: strict; }
  .scroller.few { height: auto; min-height: 0; contain: none; }
  .headgroup { overflow-y: hidden; scrollbar-gutter: stable; border-bottom: 1px solid var(--line); }
  .r {
    --addresses: calc(var(--address) * .53rem + 14px);
    --columns: minmax(170px, 3fr) minmax(130px, var(--addresses)) 108px minmax(76px, .8fr) minmax(120px, 2fr) var(--restriction, 160px) 48px;
    display: grid; grid-template-columns: var(--columns); align-items: center; height: var(--row); padding: 0 6px;
    border-bottom: 1px solid var(--line); line-height: 1.3;
  }
  .ticks .r { grid-template-columns: 30px var(--columns); }
  .r:lang(ru) { --restriction: 190px; }
  .id, .c-addr div { display: block; overflow: hidden; text-overflow: ellipsis; }
  .c-addr div { font-size: .86rem; }
  .r > .c-owner, .r > .c-node, .r > .c-holds { white-space: normal; overflow-wrap: anywhere; }
  .c-owner a, .c-node { display: -webkit-box; -webkit-box-orient: vertical; -webkit-line-clamp: 2; line-clamp: 2; overflow: hidden; }
  .c-act :global(.btn) { font-size: 0; gap: 0; }
  .c-act :global(.icon) { font-size: 1rem; }
  .r > .c-act { text-overflow: clip; }
  .marked { display: flex; align-items: center; gap: 6px; }
  .marked > a { flex: none; max-width: calc(100% - 36px); overflow: hidden; text-overflow: ellipsis; }
  .c-tick { display: flex; }
  .bulk { padding: 8px 14px; background: var(--accent-soft); }
  .headgroup .r { border: 0; }
  .r > div { padding: 0 7px; white-space: nowrap; overflow: hidden; text-overflow: ellipsis; }
  .scroller .r:hover, .r.at { background: var(--raised); }
  .r.at { box-shadow: inset 3px 0 0 var(--accent); }
  .head button { border: 0; background: none; padding: 0; font: inherit; font-size: .82rem; font-weight: 600; color: var(--muted); cursor: pointer; }
  .head .c-addr { font-size: .82rem; font-weight: 600; color: var(--muted); }
  .pad { display: block; }
  .narrow { display: none; }
  .c-owner a { word-break: break-all; }
  /* A long name takes the line of the id. */
  @media (min-width: 641px) { .r > .c-name:not(.marked) { white-space: normal; word-break: break-all; max-height: 2.6em; } }
  .id { white-space: nowrap; }
  @media (max-width: 1180px) {
    .r { --columns: minmax(110px, 4fr) minmax(110px, 3fr) 104px minmax(64px, 1fr) minmax(130px, 2.8fr) 48px; }
    .c-owner { display: none; }
  }
  @media (max-width: 640px) {
    .headgroup { display: none; }
    .scroller { height: calc(100dvh - 298px); }
    .r { grid-template: 'name name name' 24px 'addr addr act' 36px 'state node act' 24px / minmax(0, 1fr) auto auto; align-content: center; padding: 0 4px; }
    .ticks .r { grid-template: 'tick name name name' 24px 'tick addr addr act' 36px 'tick state node act' 24px / 30px minmax(0, 1fr) auto auto; }
    .c-tick { grid-area: tick; } .c-name { grid-area: name; } .c-addr { grid-area: addr; } .c-state { grid-area: state; } .c-node { grid-area: node; text-align: right; } .c-act { grid-area: act; }
    .c-holds, .id { display: none; }
    .r > .c-node { white-space: nowrap; }
    .narrow { display: inline; }
    .spare { display: none; } /* whether it runs matters less than that it is blocked */
  }
</style>
