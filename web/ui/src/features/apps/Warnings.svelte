<script lang="ts">
  // What the owner of an app may not expect about its files.
  import Icon from '../../components/common/Icon.svelte';
  import Name from '../../components/common/Name.svelte';
  import type { AppStatus } from '../../lib/types';
  import { volumeTexts } from './volumeTexts';
  import { warningsOf } from './warnings.svelte';
  let { app }: { app: AppStatus } = $props();
  const words = $derived(volumeTexts());
</script>

{#each warningsOf(app) as { code, paths: first, count = 0 } (code)}
  {@const paths = first ?? []}
  <p class="notice warn" data-warning={code}>
    <Icon name="warn" />
    <span>
      {code === 'files_hidden' && !count ? words.notCompared : words.warnings[code]}
      <span class="mono"><Name text={paths.join(' ')} max={310} /></span>
      {#if count > paths.length}{words.andMore(count - paths.length)}{/if}
    </span>
  </p>
{/each}
