<script lang="ts">
  // The main addresses or ports of some packets, each with its share.
  import { t } from '../../lib/i18n.svelte';
  import type { Share } from '../../lib/types';
  import Meter from './Meter.svelte';
  import Name from '../common/Name.svelte';
  let { title, of, all = 0 }: { title: string; of: Share[] | undefined; /** How many different ones there are, if that is known. */ all?: number | undefined } = $props();
  // Shares below 3 % are left out. Most of them are ephemeral ports, which clients change with each connection.
  const main = $derived((of ?? []).filter((s) => s.percent >= 3));
</script>

<div class="shares">
  <h3>{title}{#if all > 1}{' '}<span class="muted small">{t().incidents.different(all)}</span>{/if}</h3>
  {#if main.length}
    <ul>{#each main as s (s.of)}<li><span class="mono"><Name text={s.of} max={50} /></span>{#if s.proven}<span class="badge">{t().incidents.proven}</span>{:else}<span></span>{/if}<span class="num muted">{s.percent} %</span><Meter value={s.percent} calm label="{s.of}: {s.percent} %" /></li>{/each}</ul>
  {:else}<p class="muted small">{t().incidents.many}</p>{/if}
</div>

<style>
  ul { display: grid; gap: 8px; margin-top: 6px; }
  li { display: grid; grid-template-columns: minmax(0, 1fr) auto auto; gap: 2px 8px; }
  li > :global(svg) { grid-column: 1 / -1; }
  @media (max-width: 640px) { .mono:has(:global(.long)) { grid-column: 1 / -1; } }
</style>
