<script lang="ts">
  // The traffic of one VM, with its incidents and blocks on the same time axis.
  import { get } from '../../lib/api';
  import { barOf, barOfBlock } from '../../lib/incidents';
  import { t } from '../../lib/i18n.svelte';
  import type { Lane } from '../../lib/lanes';
  import { Live } from '../../lib/live.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { Stretch } from '../../lib/stretch.svelte';
  import { pastFor, pasts, plotted, readPast, readTraffic, type Measure } from '../../lib/traffic';
  import { visible } from '../../lib/text';
  import type { Block, Incidents, Page } from '../../lib/types';
  import Loading from '../common/Loading.svelte';
  import TimeBar from '../charts/TimeBar.svelte';
  let { vm, active }: { vm: string; /** The blocks that apply to the VM now, also those on its account or an address. */ active: Block[] } = $props();
  const lengths = [120, 900, 3_600, 21_600, 86_400];
  const measures: Measure[] = ['bytes', 'packets', 'connections', 'mail'];
  const stretch = new Stretch(() => pasts.at(-1)!.reach, 900);
  let measure = $state<Measure>('bytes');
  // Nodes soon delete what they measured in short steps. So while the user looks at an earlier time, nothing is read again.
  const past = $derived(pastFor(stretch.reach));
  const live = new Live(async (signal) => {
    const of = await readPast(vm, past.since, signal);
    const known = of.in.bytes.some((v) => v !== null);
    const why = known ? '' : (await readTraffic({ vm }, signal)).uncounted[0]?.why;
    return { of, known, why: why ?? '' };
  }, { of: () => vm + past.since, since: () => 0, get everyMs() { return stretch.follows ? past.everyMs : 0; } });
  const beside = new Live(async (signal) => {
    const [incidents, blocks] = await Promise.all([
      get<Incidents>('/v1/incidents', { vm, limit: 100 }, { signal }), get<Page<Block>>('/v1/blocks', { vm, state: 'all', order: 'desc', limit: 100 }, { signal }),
    ]);
    return { incidents: incidents.items, blocks: blocks.items };
  }, { of: () => vm, since: () => fleet.rev.objects + fleet.rev.blocks, gapMs: 3_000 });
  const lanes = $derived.by((): Lane[] => {
    const blocks = new Map([...(beside.value?.blocks ?? []), ...active].filter((b) => b.state !== 'pending').map((b) => [b.id, b]));
    return [
      { icon: 'siren', look: 'warn', label: t().incidents.title, bars: (beside.value?.incidents ?? []).map(barOf) },
      { icon: 'ban', look: 'blocked', label: t().nav.blacklist, bars: [...blocks.values()].map(barOfBlock) },
    ];
  });
  const data = $derived(live.value?.known ? plotted(live.value.of, measure) : []);
  const silent = $derived(live.value?.of.silent ?? []);
  const plot = import('../charts/Plot.svelte');
</script>

<section class="panel" data-traffic={live.value?.known ? 'known' : 'unknown'}>
  <header>
    <h2>{t().traffic.title}</h2>
    <div class="seg small" role="group" aria-label={t().traffic.measure}>
      {#each measures as m (m)}<label><input type="radio" bind:group={measure} value={m} /><span>{t().traffic.orders[m]}</span></label>{/each}
    </div>
    {#if live.value?.known}<TimeBar {stretch} {lengths} />{/if}
  </header>
  <div class="body stack">
    {#if live.value?.known}
      {#await plot then { default: Plot }}
        <Plot height={140} {data} {stretch} {lanes} labels={measure === 'mail' ? [t().traffic.mail] : [t().traffic.in, t().traffic.out]} colors={['accent', 'warn']} unit={t().traffic.units[measure]} title={t().traffic.title} />
      {/await}
      {#if silent.length}<p class="small warn">{t().drops.silent(silent.map((s) => visible(s.node, 40)).join(', '))}</p>{/if}
    {:else if live.value || live.error}<p class="muted">{t().traffic.unknown} <bdi>{visible(live.value?.why ?? '', 200)}</bdi></p>
    {:else}<Loading />{/if}
  </div>
</section>
