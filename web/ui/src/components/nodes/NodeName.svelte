<script lang="ts">
  // The name of a node. It is a link if the user may open the pages of nodes.
  import { href } from '../../lib/router.svelte';
  import { fleet } from '../../lib/state.svelte';
  import Name from '../common/Name.svelte';
  let { id, max = 40 }: { id: string; max?: number } = $props();
</script>

{#if fleet.sees('viewer')}<a href={href('nodes', id)}><Name text={id} {max} /></a>{:else}<Name text={id} {max} />{/if}
