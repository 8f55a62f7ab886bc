<script lang="ts">
  // What a typed time means, with its zone, or why it was not understood.
  import { clock } from '../../lib/clock.svelte';
  import { language, t } from '../../lib/i18n.svelte';
  import { lastDay, withWeekday } from '../../lib/time';
  import type { TypedTime } from '../../lib/typedTime.svelte';
  /** hint is shown while the text is empty. A duration counts from the time in from, or else from now. */
  let { id, time, hint = '', from = '' }: { id: string; time: TypedTime; hint?: string; from?: string } = $props();
  const at = $derived(from && time.parsed?.seconds ? new Date(Date.parse(from) + 1000 * time.parsed.seconds).toISOString() : time.at);
  const day = $derived(at && time.through ? lastDay(at, language.lang) : '');
  const passed = $derived(!time.past && Date.parse(at) < clock.now - 60_000);
  $effect(() => {
    if (!time.failed) return;
    const retry = setInterval(() => void time.ask(), 3_000);
    return () => clearInterval(retry);
  });
</script>

<span {id} class="hint" aria-live="polite" data-time={at || undefined}>
  {#if at}<strong>{withWeekday(at, language.lang)}</strong>
    {#if day}{t().typedTime.lastDay(day)}{/if}
    {#if passed}<span class="bad">{t().typedTime.passed}</span>{/if}
  {:else}<span class:bad={time.failed || time.parsed?.problem}>{time.problem || hint}</span>{/if}
</span>
