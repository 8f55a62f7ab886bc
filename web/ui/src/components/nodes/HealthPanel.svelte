<script lang="ts">
  // The load of a node and its cores, with the incidents of its VMs on the same time axis; and its memory, disks and services.
  import { get } from '../../lib/api';
  import { readHealth } from '../../lib/health';
  import { barOf } from '../../lib/incidents';
  import type { Incidents } from '../../lib/types';
  import { t } from '../../lib/i18n.svelte';
  import type { Lane } from '../../lib/lanes';
  import { Live } from '../../lib/live.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { Stretch } from '../../lib/stretch.svelte';
  import { loadPasts, pastFor } from '../../lib/traffic';
  import { bytes, si, visible } from '../../lib/text';
  import Icon from '../common/Icon.svelte';
  import Loading from '../common/Loading.svelte';
  import Meter from '../charts/Meter.svelte';
  import Name from '../common/Name.svelte';
  import TimeBar from '../charts/TimeBar.svelte';
  import { healthTexts } from '../../texts/health';
  let { node }: { node: string } = $props();
  const live = new Live((signal) => readHealth(node, '1m', signal), { of: () => node, since: () => 0, everyMs: 5000 });
  const health = $derived(live.value?.nodes[0]);
  const silent = $derived(live.value?.silent[0]?.why);
  const plot = import('../charts/Plot.svelte');
  const mostLines = 6;
  let each = $state(false);
  const stretch = new Stretch(() => loadPasts.at(-1)!.reach, 600);
  // While the user looks at an earlier time, nothing is read again.
  const past = $derived(pastFor(stretch.reach, loadPasts));
  const curves = new Live((signal) => readHealth(node, past.since, signal), { of: () => node + past.since, since: () => 0, get everyMs() { return stretch.follows ? past.everyMs : 0; } });
  /** All cores together, or the busiest ones. */
  const lines = $derived.by(() => {
    const cpu = curves.value?.nodes[0]?.cpu;
    if (!cpu) return [];
    if (!each || !cpu.cores) return [{ label: healthTexts().busy, curve: cpu.curve }];
    const busiest = cpu.cores.toSorted((a, b) => b.busy - a.busy).slice(0, mostLines);
    return busiest.toSorted((a, b) => a.core - b.core).map((c) => ({ label: healthTexts().one(c.core), curve: c.curve }));
  });
  const data = $derived.by(() => {
    const of = curves.value?.nodes[0];
    if (!of?.cpu || !curves.value || !lines[0]) return [];
    const end = Date.parse(of.cpu.curve_until ?? of.until) / 1000;
    const { step } = curves.value;
    const n = lines[0].curve.length;
    return [lines[0].curve.map((_, i) => end - (n - 1 - i) * step), ...lines.map((l) => l.curve)];
  });
  const incidents = new Live((signal) => get<Incidents>('/v1/incidents', { limit: 200 }, { signal }), { since: () => fleet.rev.objects, gapMs: 3_000 });
  const lanes = $derived.by((): Lane[] => {
    const here = (incidents.value?.items ?? []).filter((i) => i.node === node);
    return [{ icon: 'siren', look: 'warn', label: t().incidents.title, bars: here.map((i) => ({ ...barOf(i), text: `${barOf(i).text}: ${visible(i.name || i.vm, 40)}` })) }];
  });
  const percent = (v: number) => `${v < 10 ? v.toFixed(1) : Math.round(v)} %`;
  const stalls = $derived(health ? (['cpu', 'memory', 'io'] as const).flatMap((k) => { const s = health.pressure[k]; return s ? [`${healthTexts().stalls[k]} ${percent(s.some)}`] : []; }) : []);
</script>

<section class="panel" data-health={health ? 'known' : 'unknown'}>
  <header><h2>{healthTexts().title}</h2></header>
  <div class="body">
    {#if health}
      {#if health.cpu}
        <div class="row">
          {#if (health.cpu.cores?.length ?? 0) > 1}
            <div class="seg small" role="group" aria-label={healthTexts().cores}>
              <label><input type="radio" bind:group={each} value={false} /><span>{healthTexts().together}</span></label>
              <label><input type="radio" bind:group={each} value={true} /><span>{healthTexts().each}</span></label>
            </div>
          {/if}
          <TimeBar {stretch} lengths={[600, 3_600, 21_600, 86_400]} />
        </div>
        {#await plot then { default: Plot }}
          <Plot {data} {stretch} {lanes} labels={lines.map((l) => l.label)} colors={each ? ['accent', 'warn', 'pending', 'ok', 'move', 'bad'] : ['accent']} unit="%" title={healthTexts().busy} height={150} />
        {/await}
        {#if health.cpu.cores?.length}
          <ul class="cores" aria-label={healthTexts().cores}>
            {#each health.cpu.cores as c (c.core)}
              <li><span class="small"><span class="muted">{healthTexts().one(c.core)}:</span> <span class="num">{percent(c.busy)}</span>{#if c.packets}<span class="muted num packets">{si(c.packets)}p/s</span>{/if}</span><Meter value={c.busy} part={c.softirq} label={healthTexts().core(c.core, percent(c.busy), percent(c.softirq))} /></li>
            {/each}
          </ul>
          <p class="small muted">{healthTexts().how(percent(health.cpu.imbalance))}</p>
        {/if}
      {/if}
      <dl class="facts">
        {#if health.memory}<dt>{healthTexts().memory}</dt><dd class="num">{healthTexts().free(bytes(health.memory.available), bytes(health.memory.total))}</dd>{/if}
        {#if health.memory?.swap_total}<dt>{healthTexts().swap}</dt><dd class="num">{healthTexts().free(bytes(health.memory.swap_free), bytes(health.memory.swap_total))}</dd>{/if}
        {#if stalls.length}<dt>{healthTexts().pressure}</dt><dd class="num">{stalls.join(' · ')}</dd>{/if}
        {#each health.disks as d (d.path)}
          <dt class="mono"><Name text={d.path} max={40} /></dt>
          <dd class="num">{d.space ? healthTexts().free(bytes(d.space.free), bytes(d.space.total)) : '–'}{d.latency === null ? '' : ` · ${d.latency.toFixed(1)} ms`}</dd>
        {/each}
        {#if health.conntrack}<dt>{healthTexts().conntrack}</dt><dd class="num">{si(health.conntrack.entries)} / {si(health.conntrack.max)}</dd>{/if}
        {#each health.nics as n (n.name)}
          <dt class="mono"><Name text={n.name} max={20} /></dt>
          <dd class="num">{si(n.packets)}{t().traffic.perSecond}{#if n.lost > 0}{' '}<span class="warn">{healthTexts().lost(percent(n.lost))}</span>{/if}</dd>
        {/each}
        {#if health.services.length}<dt>{healthTexts().services}</dt><dd>{#each health.services as s (s.name)}<span class="badge {s.down ? 'bad' : 'ok'}">{#if s.down}<Icon name="warn" />{/if}<Name text={s.name} max={40} />: {visible(s.state, 20)}</span>{' '}{/each}</dd>{/if}
      </dl>
      {#each health.unknown as u (u.what)}<p class="small muted">{healthTexts().unknown(visible(u.what, 60))} <bdi>{visible(u.why, 160)}</bdi></p>{/each}
    {:else if live.value || live.error}<p class="muted">{healthTexts().none} {#if silent}<bdi>{visible(silent, 200)}</bdi>{/if}</p>
    {:else}<Loading />{/if}
  </div>
</section>

<style>
  .body { display: grid; grid-template-columns: minmax(0, 1fr); gap: 12px; }
  .cores { display: grid; grid-template-columns: repeat(auto-fill, minmax(180px, 1fr)); gap: 8px 16px; max-height: 260px; overflow-y: auto; }
  .packets { float: right; }
</style>
