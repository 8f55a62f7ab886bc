<script lang="ts">
  // The audit: who changed what. Its records can be searched, and their hash chain can be verified.
  import Empty from '../components/tables/Empty.svelte';
  import Filters from '../components/tables/Filters.svelte';
  import Icon from '../components/common/Icon.svelte';
  import Loading from '../components/common/Loading.svelte';
  import More from '../components/tables/More.svelte';
  import Name from '../components/common/Name.svelte';
  import Problem from '../components/common/Problem.svelte';
  import SearchField from '../components/tables/SearchField.svelte';
  import TargetName from '../components/blocks/TargetName.svelte';
  import Time from '../components/common/Time.svelte';
  import AuditSubject from '../features/exemptions/AuditSubject.svelte';
  import { get } from '../lib/api';
  import { actionFilter, actionText, actorFilter, exportQuery, outcomeFilter, refusedLogins, subjectOf } from '../lib/audit';
  import { termsOf } from '../lib/auditSearch';
  import { findsBans } from '../lib/bans';
  import { diff } from '../lib/diff';
  import { language, t } from '../lib/i18n.svelte';
  import { onChange } from '../lib/live.svelte';
  import { Paged } from '../lib/paged.svelte';
  import { router } from '../lib/router.svelte';
  import { fleet } from '../lib/state.svelte';
  import { num, oneLine, visible } from '../lib/text';
  import type { AuditCheck, AuditRecord } from '../lib/types';
  import { labels, origins, success, translated } from '../texts/audit';
  const q = $derived(router.query);
  /** These filters have no fields. Links set them, such as that of an actor in the table. */
  const linked = $derived((['actor', 'action', 'object', 'outcome'] as const).filter((f) => q.get(f)));
  const searchesBans = $derived(findsBans(q.get('search') ?? '') || !!q.get('object') || !!q.get('actor'));
  const chosenOrigin = $derived(Object.keys(origins).find((o) => o === q.get('origin')) ?? '');
  const origin = $derived(chosenOrigin || (q.has('bans') ? 'bans' : linked.length ? 'all' : 'people'));
  const withBans = $derived(searchesBans || origin === 'bans');
  const days = ['since', 'until'] as const;
  const typed = (name: string) => q.get(name) ?? '';
  /** Returns when a day of a date field begins in the user's zone, or a later day. */
  function startOf(day: string, daysLater = 0): string {
    const [year = NaN, month = NaN, date = NaN] = day.split('-').map(Number);
    return year >= 1970 && year < 2100 ? (new Date(year, month - 1, date + daysLater).toJSON() ?? '') : '';
  }
  const filters = $derived({
    terms: termsOf(typed('search')), actor: actorFilter(typed('actor')), object: typed('object'), action: actionFilter(typed('action')), outcome: outcomeFilter(typed('outcome')),
    since: startOf(typed('since')), until: startOf(typed('until'), 1),
  });
  const only = $derived(origin === 'people' || origin === 'system' ? origin : '');
  const query = $derived({ ...filters, origin: only, ban: withBans ? undefined : false, order: q.get('order') ?? 'newest' });
  // The export of a period has all records, so that its chain can be verified, unless the user has chosen whose.
  const exported = $derived(exportQuery({ ...filters, origin: chosenOrigin || filters.terms ? only : '' }, withBans));
  const list = new Paged<AuditRecord>('/v1/audit', 100, () => 0);
  let outdated = $state(false);
  let readIndex = fleet.status?.index;
  /** Shows new records, if they belong at the top. Reading again would lose how far back the user has searched. */
  function refresh() {
    readIndex = fleet.status?.index;
    outdated = query.order === 'newest' && list.continued;
    if (query.order === 'newest' && !outdated) list.soon();
  }
  onChange(() => fleet.rev.others + (withBans ? fleet.rev.bans : 0), refresh);
  $effect(() => {
    // A refused request has a record, but no event.
    const timer = setInterval(() => !document.hidden && fleet.status?.index !== readIndex && refresh(), 30_000);
    return () => clearInterval(timer);
  });
  const actorName = (actor: string) => (actor === 'unix:0' ? 'root' : actor);
  const newest = $derived(query.order === 'newest');
  let open = $state(0);
  let check = $state.raw<AuditCheck | null>(null);
  let checking = $state(false);
  let checkError = $state.raw<unknown>(null);
  function load() {
    outdated = false;
    void list.load(query);
  }
  $effect(load);
  async function verify() {
    checking = true;
    checkError = null;
    try {
      check = await get<AuditCheck>('/v1/audit/verify', undefined, { timeoutMs: 120_000 });
    } catch (e) {
      checkError = e;
    }
    checking = false;
  }
</script>

<div class="page">
  <div class="title"><h1>{t().nav.audit}</h1>
    {#if outdated}<button type="button" class="btn" onclick={load}>{t().audit.showNew}</button>{/if}
    <a class="btn" href="/v1/audit/export{exported}" download="palisade-audit.jsonl"><Icon name="down" />{translated(exported ? labels.exportFiltered : labels.exportAll)}</a>
    <button type="button" class="btn main" aria-busy={checking} onclick={() => !checking && void verify()}><Icon name="shield" />{checking ? t().audit.checking : t().audit.verify}</button></div>
  {#if checkError}<Problem error={checkError} />{/if}
  {#if check}
    <div class="notice {check.ok ? 'ok' : 'bad'}" role="status"><Icon name={check.ok ? 'check' : 'warn'} /><div class="grow">
      <strong>{check.ok ? t().audit.ok(num(check.records, language.lang)) : t().audit.broken}</strong> {#if check.problem}<bdi>{visible(check.problem, 400)}</bdi>{/if}
      <div class="small">{t().audit.range(check.first, check.last, visible(check.node, 40))} <span class="mono">{check.head.slice(0, 24)}…</span>{#if check.gaps?.length}{' '}<span class="warn">{t().audit.gaps(check.gaps.length)}</span>{/if}</div></div></div>
  {/if}
  <Filters names={['origin', ...days, ...linked]}>
    {#snippet field()}<SearchField label={translated(labels.search)} />{/snippet}
    <label class="origin"><span class="sr">{translated(labels.origin)}</span>
      <select name="origin" value={origin} onchange={(e) => router.filter({ origin: e.currentTarget.value })}>
        {#each Object.entries(origins) as [value, text] (value)}<option {value}>{translated(text)}</option>{/each}
      </select>
    </label>
    {#each days as day (day)}
      <label class="day">{translated(labels[day])}<input type="date" name={day} max="2099-12-31" value={typed(day)} onchange={(e) => router.filter({ [day]: e.currentTarget.value })} /></label>
    {/each}
    {#each linked as f (f)}
      <button type="button" class="btn" onclick={() => router.filter({ [f]: '' })}>{t().audit.columns[f]}: <Name text={actorName(typed(f))} max={30} /> <Icon name="x" /></button>
    {/each}
  </Filters>
  {#if list.error}<Problem error={list.error} again={() => void list.load(query)} />{/if}
  {#if !list.loaded}<Loading />
  {:else if list.items.length}
    <section class="panel">
      <div class="scroll"><table class="cards">
        <thead><tr><th class="right">№</th><th aria-sort={newest ? 'descending' : 'ascending'}><button type="button" class="sort" title={newest ? t().audit.oldest : t().audit.newest} onclick={() => router.filter({ order: newest ? 'oldest' : '' })}>{t().audit.time}<Icon name={newest ? 'down' : 'up'} /></button></th><th>{t().audit.columns.actor}</th><th>{t().audit.columns.action}</th><th>{t().audit.columns.object}</th><th>{t().audit.columns.outcome}</th><th><span class="sr">{t().common.actions}</span></th></tr></thead>
        <tbody>{#each list.items as r (r.seq)}
          {@const { target, name, text } = subjectOf(r)}
          {@const logins = refusedLogins(r)}
          {@const from = logins?.addresses ?? r.from}
          <tr class:muted={!logins && r.actor?.startsWith('node:')}>
            <td data-label="№" class="right num nowrap">{r.seq}</td><td data-label={t().audit.time}><Time at={r.time} /></td>
            <td data-label={t().audit.columns.actor}>
              <span>
                {#if r.actor_name}<strong><Name text={r.actor_name} max={40} /></strong>{/if}
                {#if logins}{translated(labels.anonymous)}{:else if r.actor}<a href="/audit?actor={encodeURIComponent(r.actor)}"><Name text={actorName(r.actor)} max={30} /></a>{:else}–{/if}
                {#if from}<span class="small muted part"><Name text={from} max={40} /></span>{/if}
                {#if r.node && r.actor !== `node:${r.node}`}<span class="small muted part">· <Name text={r.node} max={30} /></span>{/if}
              </span>
            </td>
            <td data-label={t().audit.columns.action}><span>{visible(actionText(r), 80)}</span></td>
            <td data-label={t().audit.columns.object}>
              <div>
                {#if target}<TargetName {target} name={name || fleet.vms.get(target.vm ?? '')?.name} />{/if}
                <span class:muted={target}><Name {text} max={50} /></span>
                {#if r.action.startsWith('exemption.')}<AuditSubject record={r} />{/if}
              </div>
            </td>
            <td data-label={t().audit.columns.outcome}><span class="badge {r.outcome === 'done' ? '' : 'bad'}">{r.outcome === 'done' ? translated(success) : r.outcome}</span></td>
            <td class="actions"><button type="button" class="btn small quiet" aria-expanded={open === r.seq} aria-label="{t().audit.details} {r.seq}" onclick={() => (open = open === r.seq ? 0 : r.seq)}><Icon name={open === r.seq ? 'up' : 'down'} /></button></td>
          </tr>
          {#if open === r.seq}
            <tr><td colspan="7"><div class="stack">
              <p class="mono small">{r.action} <Name text={r.object ?? ''} max={255} /></p>
              {#if r.asked !== undefined}<div><h3>{t().audit.asked}</h3><pre>{visible(JSON.stringify(r.asked, null, 1), 6000, true)}</pre></div>{/if}
              {#if r.before !== undefined || r.after !== undefined}
                <dl class="facts">{#each diff(r.before, r.after) as d (d.key)}<dt class="mono small">{visible(d.key, 60)}</dt><dd class="mono small">{#if d.before !== undefined}<del><Name text={oneLine(d.before)} max={300} /></del>{/if} {#if d.after !== undefined}<ins><Name text={oneLine(d.after)} max={300} /></ins>{/if}</dd>{/each}</dl>
              {/if}
              <p class="small muted"><span class="mono">{r.prev.slice(0, 16)}…</span></p>
            </div></td></tr>
          {/if}
        {/each}</tbody>
      </table></div>
      <More {list} />
    </section>
  {:else if list.next}<section class="panel"><More {list} /></section>
  {:else if !list.error}<section class="panel"><Empty icon="audit" title={t().audit.none}>
    {#if only}<button type="button" class="btn" onclick={() => router.filter({ origin: 'all' })}>{translated(labels.searchAll)}</button>{/if}
  </Empty></section>{/if}
</div>

<style>
  .sort { border: 0; background: none; padding: 0; font: inherit; color: inherit; cursor: pointer; }
  .part { display: inline-block; }
  .origin select[name] { max-width: none; }
  @media (max-width: 640px) { .origin, .day { grid-column: 1 / -1; } }
  .day { display: flex; align-items: center; gap: 6px; min-width: 0; white-space: nowrap; }
  .day input { min-width: 0; }
  pre { white-space: pre-wrap; overflow-wrap: anywhere; }
  del { color: var(--bad); }
  ins { color: var(--ok); text-decoration: none; }
</style>
