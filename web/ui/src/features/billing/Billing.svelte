<script lang="ts">
  // What billing systems have reported: their syncs, their services and the conflicts among these, and the limit on their blocks.
  import More from '../../components/tables/More.svelte';
  import Partly from '../../components/tables/Partly.svelte';
  import Problem from '../../components/common/Problem.svelte';
  import ProblemList from '../../components/nodes/ProblemList.svelte';
  import SaveCA from '../../components/access/SaveCA.svelte';
  import SearchField from '../../components/tables/SearchField.svelte';
  import { Live } from '../../lib/live.svelte';
  import { Paged } from '../../lib/paged.svelte';
  import { router } from '../../lib/router.svelte';
  import { Searched } from '../../lib/searched.svelte';
  import { fleet, readAllPages } from '../../lib/state.svelte';
  import type { BillingService } from '../../lib/types';
  import { Resource } from '../settings/resource';
  import SectionForm from '../settings/SectionForm.svelte';
  import type { Section } from '../settings/sections';
  import { withButtons } from './buttons';
  import { conflictMatches, isConflict, serviceCells, serviceKey } from './service';
  import ServiceTable from './ServiceTable.svelte';
  import Syncs from './Syncs.svelte';
  import { billingTexts } from './texts';
  const texts = $derived(billingTexts());
  const pageSize = 25;
  const since = () => fleet.rev.objects;
  const services = new Searched(new Paged<BillingService>('/v1/billing/services', pageSize, since, serviceKey), serviceCells);
  const search = $derived(router.query.get('search')?.trim() ?? '');
  $effect(() => void services.load({ search }));

  async function readConflicts() {
    const read = async (match: string) =>
      (await readAllPages<BillingService>('/v1/billing/services', { search: match })).filter((s) => s.match === match);
    const found = (await Promise.all(conflictMatches.map(read))).flat().filter(isConflict);
    return [...new Map(found.map((s) => [serviceKey(s), s])).values()]; // a match can change between two requests
  }
  const conflicts = new Live(readConflicts, { since, gapMs: 5_000, everyMs: 60_000 });
  let shownConflicts = $state(pageSize);
  function reload() {
    services.soon();
    conflicts.soon();
  }

  const limit = new Resource('/v1/billing-limit', 'fields');
  const limitForm: Section = $derived({
    id: 'billing-limit',
    ...texts.limit,
    fields: [{ id: 'billing-limit', key: 'accounts_per_hour', type: 'number', label: texts.perHour }],
  });
</script>

<div class="page">
  <div class="title"><h1>{texts.title}</h1></div>
  <ProblemList view="/billing" reword={withButtons} />
  <Syncs onchange={reload} />
  <SaveCA />
  {#if conflicts.error}<Problem error={conflicts.error} again={reload} />{/if}
  {#if conflicts.value?.length}
    <section class="panel" data-conflicts={conflicts.value.length}>
      <header><h2>{texts.conflicts} <span class="badge warn">{conflicts.value.length}</span></h2></header>
      <ServiceTable items={conflicts.value.slice(0, shownConflicts)} advise onchange={reload} />
      {#if conflicts.value.length > shownConflicts}
        <div class="body"><button type="button" class="btn" onclick={() => (shownConflicts += pageSize)}>{texts.more}</button></div>
      {/if}
    </section>
  {/if}
  <SectionForm section={limitForm} resource={limit} />
  <section class="panel" data-services>
    <header>
      <h2>{texts.services}</h2>
      <SearchField label={texts.search} />
    </header>
    {#if services.error}<div class="body"><Problem error={services.error} again={reload} /></div>{/if}
    {#if services.items.length}
      <ServiceTable items={services.items} onchange={reload} />
      <More list={services} />
    {:else if services.loaded && !services.error}<p class="body muted">{texts.noServices}</p>{/if}
  </section>
  <Partly list={services} />
</div>
