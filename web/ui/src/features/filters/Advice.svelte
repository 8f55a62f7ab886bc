<script lang="ts">
  // What a filter, or a block of ports, does and its author may not expect. The block is the answer to a write or a dry run.
  import Icon from '../../components/common/Icon.svelte';
  import type { Block } from '../../lib/types';
  import { adviceText } from './texts';
  let { block }: { block: Block | undefined } = $props();
</script>

{#each block?.advice ?? [] as advice (advice.code)}
  <p class="notice warn" data-advice={advice.code}><Icon name="warn" /><span><bdi>{adviceText(advice)}</bdi></span></p>
{/each}
