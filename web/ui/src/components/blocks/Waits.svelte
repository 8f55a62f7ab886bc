<script lang="ts">
  // Names the nodes whose kernels may lack the last change of a block: it is not in force there yet, or not lifted.
  import { t } from '../../lib/i18n.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { visible, waitsFor } from '../../lib/text';
  import type { Block } from '../../lib/types';
  let { block }: { block: Block } = $props();
  const maxNames = 3;
  const nodes = $derived(waitsFor(block).map((id) => visible(fleet.nodeName(id), 30)));
  const text = $derived(block.state === 'active' ? t().flight.notBlocked : t().flight.notLifted);
</script>

{#if nodes.length}<br /><span class="small warn" data-waits={nodes.length}>{text}: {nodes.slice(0, maxNames).join(', ')}{nodes.length > maxNames ? ` +${nodes.length - maxNames}` : ''}</span>{/if}
