<script lang="ts">
  // Shows when the counting of traffic began, and the reasons why a bill may lack some traffic.
  import Icon from '../../components/common/Icon.svelte';
  import Said from '../../components/common/Said.svelte';
  import { language, own } from '../../lib/i18n.svelte';
  import { toTheMinute } from '../../lib/time';
  import { daysTexts } from './daysTexts';
  import { en } from './en';
  import { gapText, splitGaps } from './gaps';
  /** folded hides the reasons behind one word. */
  let { reasons, folded = false }: { reasons: string[]; folded?: boolean } = $props();
  const maxReasons = 3;
  const { since, gaps } = $derived(splitGaps(reasons));
</script>

{#snippet list()}
  {#each gaps.slice(0, maxReasons) as why (why)}
    <p class="small warn"><Icon name="warn" /> <Said text={gapText(why, language.lang)} max={300} /></p>
  {/each}
  {#if gaps.length > maxReasons}<p class="small warn">{daysTexts().moreGaps(gaps.length - maxReasons)}</p>{/if}
{/snippet}

{#if since}<p class="small muted" data-counted-since>{daysTexts().countedSince(toTheMinute(since, language.lang))}</p>{/if}
{#if !folded}{@render list()}
{:else if gaps.length}
  <details><summary class="small warn">{own(en).incomplete}</summary>{@render list()}</details>
{/if}
