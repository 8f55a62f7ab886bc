<script lang="ts">
  // The blocks on a list, each with what it stops and its state.
  import BlockState from '../../components/blocks/BlockState.svelte';
  import TargetName from '../../components/blocks/TargetName.svelte';
  import { get, path } from '../../lib/api';
  import { Live } from '../../lib/live.svelte';
  import { directionOf, effectOf } from '../../lib/restriction';
  import { href } from '../../lib/router.svelte';
  import { t } from '../../lib/i18n.svelte';
  import { fleet } from '../../lib/state.svelte';
  import type { Block } from '../../lib/types';
  let { ids }: { ids: string[] } = $props();
  const mostDescribed = 10;
  const read = (signal: AbortSignal) =>
    Promise.all(ids.slice(0, mostDescribed).map((id) => get<Block>(path('blocks', id), undefined, { signal })));
  const blocks = new Live(read, { of: () => ids.join(), since: () => fleet.rev.blocks });
</script>

{#each ids as id (id)}
  {@const b = blocks.value?.find((block) => block.id === id)}
  <div data-list-block>
    <a href={href('blacklist', id)}>{id}</a>
    {#if b?.protects}
      <TargetName target={b.target} name={b.vm_name} label={b.target_label} />: {effectOf(b)}
      <BlockState block={b} />
    {:else if b}{directionOf(b, t().directionsOfAddress)} <BlockState block={b} />{/if}
  </div>
{/each}
