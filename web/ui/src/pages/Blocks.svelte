<script lang="ts">
  // All blocks, by their state and by filters. Many can be lifted at once. The schedule has the blocks that will start or end.
  import { SvelteSet } from 'svelte/reactivity';
  import BlockAgain from '../components/blocks/BlockAgain.svelte';
  import BlockState from '../components/blocks/BlockState.svelte';
  import Empty from '../components/tables/Empty.svelte';
  import Filters from '../components/tables/Filters.svelte';
  import Icon from '../components/common/Icon.svelte';
  import Lift from '../components/unblock/Lift.svelte';
  import Loading from '../components/common/Loading.svelte';
  import More from '../components/tables/More.svelte';
  import Name from '../components/common/Name.svelte';
  import Partly from '../components/tables/Partly.svelte';
  import Problem from '../components/common/Problem.svelte';
  import SaveCSV from '../components/tables/SaveCSV.svelte';
  import Later from '../components/common/Later.svelte';
  import TargetName from '../components/blocks/TargetName.svelte';
  import Time from '../components/common/Time.svelte';
  import Waits from '../components/blocks/Waits.svelte';
  import { countBlocks, findsBans } from '../lib/bans';
  import { reasons } from '../lib/blockForm';
  import { ofBlocks, ofSchedule } from '../lib/columns';
  import { later } from '../lib/later';
  import { Gradual } from '../lib/gradual.svelte';
  import { language, t } from '../lib/i18n.svelte';
  import { isOver } from '../lib/outcome';
  import { Paged } from '../lib/paged.svelte';
  import { watchRenewals } from '../lib/renewals';
  import { directionOf, does, isAutomatic, typeOf } from '../lib/restriction';
  import { href, router } from '../lib/router.svelte';
  import { blockCells } from '../lib/rowCells';
  import { Searched } from '../lib/searched.svelte';
  import { fleet, readAllPages } from '../lib/state.svelte';
  import { looksLikePrefix, num, oneLine } from '../lib/text';
  import { kinds, type Block, type Due } from '../lib/types';
  import { ui } from '../lib/ui.svelte';
  import { who } from '../lib/who';
  let { tab = '' }: { tab?: string } = $props();
  const renews = watchRenewals();

  const chosen = new SvelteSet<string>();
  const q = $derived(router.query);
  const shownState = $derived(q.get('state') ?? 'active');
  const search = $derived(q.get('search')?.trim() ?? '');
  const onlyBans = $derived(tab === 'bans');
  const ban = $derived(onlyBans || (findsBans(search) ? undefined : false));
  const changes = () => (tab === 'schedule' ? 0 : fleet.rev.blocks + (ban === false ? 0 : fleet.rev.bans));
  const list = new Searched(new Paged<Block>('/v1/blocks', 100, changes), (b) => blockCells(b, renews(b)));
  const shown = new Gradual(() => list.items, (b) => b.id);
  const query = $derived({
    ban,
    state: shownState, order: 'desc', search: q.get('search') ?? undefined, reason: q.get('reason') ?? undefined, actor: q.get('actor') ?? undefined, kind: q.get('kind') ?? undefined, target_gone: q.get('target_gone') ?? undefined,
    target_archived: ['active', 'pending'].includes(shownState) && !q.get('search') && !q.get('target_gone') ? 'false' : undefined,
  });
  $effect(() => {
    chosen.clear();
    if (tab !== 'schedule') void list.load(query);
  });
  $effect(() => {
    if (tab === 'schedule') return;
    // Counters change without an event.
    const every = setInterval(() => !document.hidden && shownState === 'active' && list.items.length <= 200 && list.soon(), 5000);
    return () => clearInterval(every);
  });
  let typing = 0;
  function typed(search: string) {
    clearTimeout(typing);
    typing = window.setTimeout(() => router.filter({ search }), 200);
  }
  const states = ['active', 'pending', 'lifted', 'ended', 'all'] as const;
  const counts: Record<string, number | undefined> = $derived(countBlocks(fleet.status, onlyBans));
  const open = $derived(list.items.filter((b) => b.state === 'active' || b.state === 'pending'));
  const all = $derived(open.length > 0 && open.every((b) => chosen.has(b.id)));
  /** The blocks beyond the table's rows that "Select all" has read. */
  let unlisted = $state.raw<Block[]>([]);
  const picked = $derived([...new Map([...unlisted, ...list.items].filter((b) => chosen.has(b.id)).map((b) => [b.id, b])).values()]);
  async function chooseAll() {
    if (all) return chosen.clear();
    try {
      unlisted = list.next ? await list.all(query) : [];
      for (const b of [...unlisted, ...open]) if (!isOver(b)) chosen.add(b.id);
    } catch (e) {
      ui.fail(e);
    }
  }
  const filtered = $derived(['reason', 'actor', 'kind', 'search', 'target_gone'].some((k) => q.get(k)));
</script>

<div class="page">
  <div class="title">
    <h1>{tab === 'schedule' ? t().due.title : onlyBans ? t().nav.bans : t().nav.blacklist}</h1>
    {#if !tab && fleet.sees('viewer')}<a class="btn" href="/blacklist/schedule"><Icon name="clock" />{t().due.title}</a>{/if}
    {#if tab === 'schedule'}<SaveCSV name="schedule" read={() => readAllPages<Due>('/v1/schedule', { ban: false })} columns={ofSchedule} />
    {:else}<SaveCSV name={tab || 'blocks'} read={() => list.all(query)} columns={ofBlocks} />{/if}
    {#if fleet.sees('viewer')}<a class="btn" href="/explain"><Icon name="route" />{t().explain.open}</a>{/if}
  </div>
  {#if tab === 'schedule'}
    <Later load={later.schedule} />
  {:else}
    <Filters names={['state', 'reason', 'kind', 'target_gone', 'actor']}>
      {#snippet field()}
        <label><span class="sr">{t().blocks.target}</span><input type="search" placeholder={onlyBans ? t().bans.search : t().blocks.targetFilter} value={q.get('search') ?? ''} maxlength="255" spellcheck="false" oninput={(e) => typed(e.currentTarget.value)} /></label>
      {/snippet}
      <label>
        <span class="sr">{t().blocks.views}</span>
        <select id="block-state" value={shownState} onchange={(e) => router.filter({ state: e.currentTarget.value })}>
          {#each states as s (s)}
            <option value={s}>{t().blocks.tabs[s]}{counts[s] ? ` (${num(counts[s], language.lang)})` : ''}</option>
          {/each}
        </select>
      </label>
      {#if !onlyBans}
        <label><span class="sr">{t().blocks.reason}</span><select value={q.get('reason') ?? ''} onchange={(e) => router.filter({ reason: e.currentTarget.value })}><option value="">{t().blocks.anyReason}</option>{#each reasons as r (r)}<option value={r}>{t().reasons[r]}</option>{/each}</select></label>
        <label><span class="sr">{t().blocks.kind}</span><select value={q.get('kind') ?? ''} onchange={(e) => router.filter({ kind: e.currentTarget.value })}><option value="">{t().blocks.anyKind}</option>{#each kinds as k (k)}<option value={k}>{t().kinds[k]}</option>{/each}</select></label>
        <label class="check"><input type="checkbox" checked={q.get('target_gone') === 'true'} onchange={(e) => router.filter({ target_gone: e.currentTarget.checked ? 'true' : '' })} />{t().blocks.gone}</label>
      {/if}
      <label class="actor"><span class="sr">{t().blocks.actor}</span><input type="search" placeholder={t().blocks.actor} value={q.get('actor') ?? ''} maxlength="128" onchange={(e) => router.filter({ actor: e.currentTarget.value.trim() })} /></label>
    </Filters>
    {#if looksLikePrefix(search) && fleet.sees('viewer')}{#key search}<Later load={later.address} {search} />{/key}{/if}
    {#if list.error}<Problem error={list.error} again={() => void list.load(query)} />{/if}
    {#if !list.loaded}<Loading />
    {:else}
      <section class="panel">
        {#if !list.items.length}
          {#if list.error}{''}
          {:else if filtered}<Empty icon="search" title={t().blocks.none}><a href="/{tab || 'blacklist'}?state={shownState}">{t().vms.clear}</a></Empty>
          {:else if onlyBans}<Empty icon="shield" title={t().bans.empty}>{t().bans.emptyMore}</Empty>
          {:else if shownState === 'active' && fleet.status?.counts.active_bans}<Empty icon="shield" title={t().bans.nothingElse} />
          {:else if shownState === 'active'}<Empty icon="shield" title={t().blocks.empty}>{t().blocks.emptyMore}</Empty>
          {:else}<Empty icon="shield" title={t().blocks.emptyOther} />{/if}
        {:else}
          {#if chosen.size}
            <div class="bulk row" role="status"><strong>{t().blocks.chosen(chosen.size)}</strong><span class="grow"></span><Later load={later.bulkLift} blocks={picked} ondone={() => { chosen.clear(); list.soon(); }} /><button type="button" class="btn" onclick={() => chosen.clear()}>{t().blocks.unchoose}</button></div>
          {/if}
          <div class="scroll">
            <table class="cards rows">
              <thead>
                <tr>
                  <th><input type="checkbox" checked={all} disabled={!open.length} aria-label={t().blocks.chooseAll} onchange={chooseAll} /></th>
                  <th>{t().blocks.target}</th><th>{t().blocks.reason}</th><th>{t().blocks.kind}</th><th>{t().blocks.since}</th><th>{t().blocks.until}</th><th class="right">{t().blocks.dropped}</th><th><span class="sr">{t().common.actions}</span></th>
                </tr>
              </thead>
              <tbody>
                {#each shown.rows as b (b.id)}
                  {@const isOpen = b.state === 'active' || b.state === 'pending'}
                  <tr data-block={b.id}>
                    <td class="tick">{#if isOpen}<input type="checkbox" checked={chosen.has(b.id)} aria-label={t().blocks.choose(b.id)} onchange={() => (chosen.has(b.id) ? chosen.delete(b.id) : chosen.add(b.id))} />{/if}</td>
                    <td data-label={t().blocks.target}>
                      <span>
                        <TargetName target={b.target} name={b.vm_name} label={b.target_label} gone={b.target_gone} />
                        <a class="small muted" href={href('blacklist', b.id)}>{b.id}</a>
                        {#if shownState === 'all' || b.state === 'pending' || (isOpen && b.confirm_by)}<BlockState block={b} />{/if}
                        {#if isOpen && b.exceptions?.length}
                          <a class="badge" href={href('blacklist', b.id)}>{t().unblock.exceptions}: {b.exceptions.length}</a>
                        {/if}
                        {#if b.note && !isAutomatic(b)}<br /><span class="small muted"><Name text={oneLine(b.note)} max={70} /></span>{/if}
                        <Waits block={b} />
                      </span>
                    </td>
                    <td data-label={t().blocks.reason}>
                      <span>
                        <Name text={t().reasons[b.reason] ?? b.reason} max={24} /><br />
                        <span class="small muted" title={t().blocks.actor}><Icon name="user" /> <Name text={who(b.actor)} max={22} /></span>
                      </span>
                    </td>
                    <td data-label={t().blocks.kind}><span>{typeOf(b)} <span class="mono small does"><Name text={does(b)} max={400} /></span>{#if b.direction !== 'both' && !b.protects}{' '}<span class="badge">{directionOf(b)}</span>{/if}</span></td>
                    <td data-label={t().blocks.since} class="nowrap"><Time at={b.since ?? b.created_at} relative /></td>
                    <td data-label={t().blocks.until}>{#if b.lifted_at}<Time at={b.lifted_at} relative />{:else if renews(b)}{t().due.whileOpen}{:else if b.ends_at}<Time at={b.ends_at} relative />{:else}<span class="muted">–</span>{/if}</td>
                    <td data-label={t().blocks.dropped} class="right num">{b.counters ? num(b.counters.packets, language.lang) : '–'}</td>
                    <td class="actions">{#if isOpen}<Lift id={b.id} shape={b.shape} reason={b.reason} target={b.target} by_support={b.by_support} state={b.state} subject={search} small />{:else if !b.target.all_vms}<BlockAgain block={b} small />{/if}</td>
                  </tr>
                {/each}
              </tbody>
            </table>
          </div>
          <More {list} />
        {/if}
      </section>
      <Partly {list} />
    {/if}
  {/if}
</div>

<style>
  .actor { width: 120px; }
  .bulk { padding: 8px 14px; background: var(--accent-soft); border-radius: var(--radius) var(--radius) 0 0; }
  /* Rows are apart from each other: those out of sight cost nothing, and no row's content moves the others. */
  .rows tbody tr { content-visibility: auto; contain-intrinsic-block-size: auto 56px; }
  @media (min-width: 641px) {
    .rows { display: block; min-width: calc(736px + var(--target) + var(--kind)); --target: 184px; --kind: 114px; --time: 132px; }
    .rows:has(:global(.target .long)) { --target: 352px; }
    .rows:has(.does :global(.address)) { --kind: 180px; }
    .rows:has(.does :global(.address.long)) { --kind: 352px; }
    .rows:lang(ru) { --time: 152px; }
    .rows thead, .rows tbody { display: block; }
    .rows tr {
      display: grid;
      grid-template-columns: 36px minmax(var(--target), 3fr) minmax(156px, 1.4fr) minmax(var(--kind), 1.4fr) var(--time) var(--time) 94px 146px;
    }
    .rows td { overflow: hidden; }
    .rows td.actions { display: flex; flex-direction: column; align-items: end; gap: 4px; padding-left: 0; }
  }
  @media (max-width: 640px) { .rows tbody tr { contain-intrinsic-block-size: auto 212px; } .tick { position: absolute; right: 12px; top: 10px; width: auto !important; z-index: 1; } .actor { width: auto; } }
  @media (max-width: 640px) {
    .tick + td:not(:has(:global(.long))) > span { padding-right: 24px; }
  }
</style>
