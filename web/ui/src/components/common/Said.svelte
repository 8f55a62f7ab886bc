<script lang="ts">
  // A text from the API, with local times and with control characters made visible.
  import { parts } from '../../lib/said';
  import { visible } from '../../lib/text';
  import Time from './Time.svelte';
  import Unbroken from './Unbroken.svelte';
  let { text, max = 500 }: { text: string; max?: number } = $props();
</script>

<bdi>{#each parts(visible(text, max)) as p, i (i)}{#if p.at}<Time at={p.at} />{:else}<Unbroken text={p.text ?? ''} />{/if}{/each}</bdi>
