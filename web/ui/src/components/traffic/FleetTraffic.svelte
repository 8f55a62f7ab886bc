<script lang="ts">
  // The traffic on the uplinks of all nodes together.
  import { t } from '../../lib/i18n.svelte';
  import { Live } from '../../lib/live.svelte';
  import { visible } from '../../lib/text';
  import { ofAllUplinks, readTraffic } from '../../lib/traffic';
  import Loading from '../common/Loading.svelte';
  const live = new Live(async (signal) => {
    const traffic = await readTraffic({ limit: '1' }, signal);
    return { data: ofAllUplinks(traffic, Date.now() / 1000), silent: traffic.silent.map((s) => visible(s.node, 40)) };
  }, { since: () => 0, everyMs: 5_000 });
  const plot = import('../charts/Plot.svelte');
</script>

<section class="panel" data-fleet-traffic>
  <header><h2>{t().needs.traffic}</h2><a class="small" href="/traffic">{t().needs.busiest}</a></header>
  <div class="body">
    {#if live.value?.data[0]?.length}
      {#await plot then { default: Plot }}
        <Plot height={120} data={live.value.data} labels={[t().needs.in, t().needs.out]} colors={['accent', 'warn']} unit={t().traffic.units.bytes} title={t().needs.traffic} />
      {/await}
      {#if live.value.silent.length}<p class="small warn">{t().drops.silent(live.value.silent.join(', '))}</p>{/if}
    {:else if live.value || live.error}<p class="muted">{t().traffic.empty}</p>
    {:else}<Loading />{/if}
  </div>
</section>
