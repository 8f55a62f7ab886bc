<script lang="ts">
  // Buttons that choose the time range of a plot, for people who can't drag with a mouse.
  import { onMount, untrack } from 'svelte';
  import { language, t } from '../../lib/i18n.svelte';
  import { router } from '../../lib/router.svelte';
  import type { Stretch } from '../../lib/stretch.svelte';
  import { local, span } from '../../lib/time';
  import Icon from '../common/Icon.svelte';
  let { stretch, lengths }: { stretch: Stretch; lengths: number[] } = $props();
  const id = $props.id();
  // The time range is part of the page's URL, so that a link shows colleagues the same.
  onMount(() => {
    const at = /^(\d+)-(\d+)$/.exec(router.query.get('at') ?? '');
    if (at) stretch.set(Number(at[1]), Number(at[2]));
  });
  let kept = false;
  $effect(() => {
    const at = stretch.follows ? '' : stretch.window().map(Math.round).join('-');
    untrack(() => {
      if (at || kept) router.filter({ at });
      kept = at !== '';
    });
  });
  const at = (seconds: number) => local(new Date(seconds * 1000).toISOString(), language.lang);
  const ends = $derived(stretch.follows ? null : stretch.window());
</script>

<div class="bar">
  {#if lengths.length}
    <div class="seg small" role="group" aria-label={t().plot.range}>
      {#each lengths as l (l)}
        <label><input type="radio" name="{id}-range" checked={stretch.follows && stretch.length === l} onchange={() => stretch.show(l)} /><span>{span(l * 1000, t().time.units)}</span></label>
      {/each}
    </div>
  {/if}
  <div class="row steps">
    <button type="button" class="btn small icon-only" aria-label={t().plot.earlier} title={t().plot.earlier} onclick={() => stretch.move(-0.5)}><Icon name="left" /></button>
    <button type="button" class="btn small icon-only" aria-label={t().plot.later} title={t().plot.later} aria-disabled={stretch.follows || undefined} onclick={() => stretch.move(0.5)}><Icon name="right" /></button>
    <button type="button" class="btn small icon-only" aria-label={t().plot.closer} title={t().plot.closer} onclick={() => stretch.scale(0.5)}><Icon name="plus" /></button>
    <button type="button" class="btn small icon-only" aria-label={t().plot.wider} title={t().plot.wider} onclick={() => stretch.scale(2)}><Icon name="minus" /></button>
  </div>
  {#if ends}<span class="small num" data-stretch>{at(ends[0])} – {at(ends[1])}</span><button type="button" class="btn small" onclick={() => stretch.show()}>{t().plot.back}</button>{/if}
</div>

<style>
  .bar { display: flex; flex-wrap: wrap; gap: 6px 10px; align-items: center; }
  .steps { gap: 4px; }
</style>
