<script lang="ts">
  // Packets dropped per second.
  import { untrack } from 'svelte';
  import { ApiError } from '../../lib/api';
  import { readDrops, type Plotted } from '../../lib/drops';
  import { t } from '../../lib/i18n.svelte';
  import { Stretch } from '../../lib/stretch.svelte';
  import Loading from '../common/Loading.svelte';
  import Problem from '../common/Problem.svelte';
  import TimeBar from '../charts/TimeBar.svelte';
  let { path, node = '', by: by0 = 'reason', choose = false }: { path: string; node?: string; by?: 'reason' | 'node'; choose?: boolean } = $props();
  let by = $state(untrack(() => by0));
  const lengths = [3_600, 86_400];
  const stretch = new Stretch(() => 86_400, 3_600);
  const since = $derived(stretch.reach > 3_600 ? '24h' : '1h');
  let plotted = $state.raw<Plotted | null>(null);
  let error = $state.raw<unknown>(null);
  let absent = $state(false);
  // The library for plots loads after the page.
  const plot = import('../charts/Plot.svelte');

  // The properties count as changed whenever the page has read its data again, even if they are the same. Derived values only count if they
  // differ, so the effect below runs only then.
  const of = $derived(path);
  const on = $derived(node);
  $effect(() => {
    const ctl = new AbortController();
    const [p, n, b, s] = [of, on, by, since];
    const load = async () => {
      try {
        plotted = await readDrops(p, s, b, n ? { node: n } : {}, ctl.signal);
        error = null;
      } catch (e) {
        if (ctl.signal.aborted) return;
        if (e instanceof ApiError && e.status === 404) absent = true;
        else error = e;
      }
    };
    void load();
    // While the user looks at an earlier time, nothing is read again.
    const timer = stretch.follows ? setInterval(() => !document.hidden && void load(), s === '1h' ? 5_000 : 60_000) : 0;
    return () => {
      ctl.abort();
      clearInterval(timer);
    };
  });
</script>

{#if !absent}
  <section class="panel">
    <header>
      <h2>{t().drops.title}</h2>
      {#if choose}
        <div class="seg small" role="group" aria-label={t().drops.by}>
          <label><input type="radio" bind:group={by} value="reason" /><span>{t().drops.reason}</span></label>
          <label><input type="radio" bind:group={by} value="node" /><span>{t().drops.node}</span></label>
        </div>
      {/if}
      <TimeBar {stretch} {lengths} />
    </header>
    <div class="body">
      {#if plotted}
        {#await plot then { default: Plot }}<Plot {stretch} data={plotted.data} labels={plotted.labels} unit="p/s" title={t().drops.title} />{/await}
        {#if plotted.silent.length}<p class="small warn">{t().drops.silent(plotted.silent.join(', '))}</p>{/if}
      {:else if error}<Problem {error} />
      {:else}<Loading />{/if}
    </div>
  </section>
{/if}
