<script lang="ts">
  // A time in the local time zone, or relative to now. Its tooltip has UTC.
  import { clock } from '../../lib/clock.svelte';
  import { language, t } from '../../lib/i18n.svelte';
  import { distance, local, utc } from '../../lib/time';
  let { at, relative = false }: { at: string | undefined; relative?: boolean } = $props();
  const text = $derived.by(() => {
    if (!at) return t().common.never;
    if (!relative) return local(at, language.lang);
    const ms = Date.parse(at) - clock.now;
    const s = distance(ms, t().time.units);
    if (Math.abs(ms) < 1500) return t().time.now;
    return ms > 0 ? t().time.in(s) : t().time.ago(s);
  });
</script>

{#if at}
  <time datetime={at} class="num nowrap" title={relative ? `${local(at, language.lang)} · ${utc(at)}` : utc(at)}>{text}</time>
{:else}
  <span class="muted">{text}</span>
{/if}
