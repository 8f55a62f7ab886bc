<script lang="ts">
  // All incidents that the fleet keeps, at most 1,000. The page has them all, so that filters answer at once.
  import Empty from '../components/tables/Empty.svelte';
  import Filters from '../components/tables/Filters.svelte';
  import IncidentRows from '../components/incidents/IncidentRows.svelte';
  import Loading from '../components/common/Loading.svelte';
  import Problem from '../components/common/Problem.svelte';
  import SaveCSV from '../components/tables/SaveCSV.svelte';
  import SearchField from '../components/tables/SearchField.svelte';
  import Thresholds from '../components/incidents/Thresholds.svelte';
  import { get } from '../lib/api';
  import { ofIncidents } from '../lib/columns';
  import { abuses, allAttacks, kindName, quotas, reported, type Incident } from '../lib/incidents';
  import type { Incidents } from '../lib/types';
  import { language, t } from '../lib/i18n.svelte';
  import { Gradual } from '../lib/gradual.svelte';
  import { later } from '../lib/later';
  import { Live } from '../lib/live.svelte';
  import { router } from '../lib/router.svelte';
  import { incidentCells } from '../lib/rowCells';
  import { fleet } from '../lib/state.svelte';
  import { num, visible } from '../lib/text';
  import { rowsWith } from '../lib/words';
  const live = new Live((signal) => get<Incidents>('/v1/incidents', { limit: 1000 }, { signal }), { since: () => fleet.rev.objects + fleet.rev.blocks });
  const q = $derived(router.query);
  const state = $derived(q.get('state') ?? '');
  const kind = $derived(q.get('kind') ?? '');
  const node = $derived(q.get('node') ?? '');
  const search = $derived((q.get('search') ?? '').trim());
  const groups: Record<string, string[]> = { attacks: allAttacks, abuses, quotas, reported };
  function fits(i: Incident): boolean {
    return (
      (!state || (state === 'open') === !i.ended) && (!kind || (groups[kind] ?? [kind]).includes(i.kind)) && (!node || i.node === node)
    );
  }
  const items = $derived(rowsWith(search, (live.value?.items ?? []).filter(fits), incidentCells));
  const shown = new Gradual(() => items, (i) => i.id);
  const filtered = $derived(!!(state || kind || node || search));
</script>

<div class="page">
  <div class="title">
    <h1>{t().nav.incidents}</h1>
    <Thresholds id="fleet" />
    {#if !fleet.isSupport}{#await later.ignored() then { default: Ignored }}<Ignored />{/await}{/if}
    <SaveCSV name="incidents" read={() => items} columns={ofIncidents} />
  </div>
  <Filters names={['state', 'kind', 'node']}>
    {#snippet field()}<SearchField label={t().incidents.search} />{/snippet}
    <div class="seg small" role="group" aria-label={t().incidents.state}>
      {#each ['', 'open', 'ended'] as const as s (s)}<label><input type="radio" name="state" checked={state === s} onchange={() => router.filter({ state: s })} /><span>{t().incidents.states[s]}</span></label>{/each}
    </div>
    <label><span class="sr">{t().incidents.kind}</span>
      <select value={kind} onchange={(e) => router.filter({ kind: e.currentTarget.value })}>
        <option value="">{t().incidents.anyKind}</option>
        {#each Object.entries(groups) as [group, kinds] (group)}
          <optgroup label={t().incidents.groups[group]}><option value={group}>{t().incidents.groups[group]}: {t().common.all}</option>{#each kinds as k (k)}<option value={k}>{kindName(k)}</option>{/each}</optgroup>
        {/each}
      </select></label>
    {#if fleet.members.length > 1}<label><span class="sr">{t().vms.node}</span><select value={node} onchange={(e) => router.filter({ node: e.currentTarget.value })}><option value="">{t().vms.allNodes}</option>{#each fleet.members as m (m.id)}<option value={m.id}>{visible(m.id, 40)}</option>{/each}</select></label>{/if}
  </Filters>
  {#if live.error}<Problem error={live.error} again={() => live.soon()} />{/if}
  {#if !live.value}{#if !live.error}<Loading />{/if}
  {:else}
    <section class="panel">
      {#if items.length}
        <IncidentRows items={shown.rows} />
        <p class="small muted count">{t().common.shown(num(items.length, language.lang), num(live.value.total, language.lang))}</p>
      {:else if filtered}<Empty icon="search" title={t().incidents.none}><a href="/incidents">{t().vms.clear}</a></Empty>
      {:else}<Empty icon="shield" title={t().incidents.empty}>{t().incidents.emptyMore}</Empty>{/if}
    </section>
  {/if}
</div>

<style>
  .count { padding: 8px 14px; }
</style>
