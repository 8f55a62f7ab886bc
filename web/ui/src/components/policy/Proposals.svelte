<script lang="ts">
  // The proposals of policies: all, or those for one incident or VM. Without proposals, nothing is shown.
  import { alarm } from '../../lib/alarm.svelte';
  import { t } from '../../lib/i18n.svelte';
  import Proposal from './Proposal.svelte';
  let { incident = '', vm = '' }: { incident?: string; vm?: string } = $props();
  const items = $derived(alarm.proposals.filter((a) => (!incident || a.incident === incident) && (!vm || a.vm === vm)));
  let maxRows = $state(5);
</script>

{#if items.length}
  <section class="stack" aria-label={t().policies.proposals}>
    {#each items.slice(0, maxRows) as response (response.incident)}<Proposal {response} />{/each}
    {#if items.length > maxRows}<button type="button" class="btn quiet" onclick={() => (maxRows += 50)}>{t().needs.more(items.length - maxRows)}</button>{/if}
  </section>
{/if}

<style>
  .stack { gap: 8px; }
</style>
