<script lang="ts">
  // The first page: a few figures, what needs the user, and then how the fleet is.
  import DueList from '../components/overview/DueList.svelte';
  import Empty from '../components/tables/Empty.svelte';
  import FleetFigures from '../components/overview/FleetFigures.svelte';
  import FleetMap from '../components/overview/FleetMap.svelte';
  import FleetTraffic from '../components/traffic/FleetTraffic.svelte';
  import InFlight from '../components/overview/InFlight.svelte';
  import Later from '../components/common/Later.svelte';
  import Loading from '../components/common/Loading.svelte';
  import NeedsYou from '../components/overview/NeedsYou.svelte';
  import Problem from '../components/common/Problem.svelte';
  import { t } from '../lib/i18n.svelte';
  import { later } from '../lib/later';
  import { Live } from '../lib/live.svelte';
  import { readMapVMs, toMapVM } from '../lib/map';
  import { isNewFleet } from '../lib/newFleet';
  import { fleet } from '../lib/state.svelte';
  const large = $derived(fleet.loaded && !fleet.drawn);
  const fetched = new Live(async (signal) => (large ? readMapVMs(signal) : []), {
    of: () => large, since: () => fleet.rev.vms + fleet.rev.blocks, gapMs: 5_000,
  });
  const setsUp = $derived(fleet.sees('infrastructure'));
  const vms = $derived(large ? (fetched.value ?? []) : Array.from(fleet.vms.values(), toMapVM));
</script>

<div class="page">
  <div class="title"><h1>{t().nav.overview}</h1></div>
  {#if !fleet.loaded}
    <Loading />
  {:else}
    <FleetFigures {vms} />
    <NeedsYou />
    {#if setsUp && isNewFleet(fleet.nodes)}<Later load={later.checklist} upper />{/if}
    <div class="split">
      <FleetTraffic />
      <DueList />
    </div>
    {#if fetched.error}<Problem error={fetched.error} again={() => fetched.soon()} />{/if}
    <FleetMap {vms} />
    <InFlight />
    {#if large}<Later load={later.cells} {vms} />{/if}
    {#if setsUp}<Later load={later.checklist} />{/if}
    {#if fleet.status?.counts.vms === 0}
      <section class="panel"><Empty icon="vms" title={t().vms.empty}>{t().vms.emptyMore}</Empty></section>
    {/if}
  {/if}
</div>
