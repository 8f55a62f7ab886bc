<script lang="ts" generics="T">
  // Tells the user that only the first rows of a long list were searched, and offers to search the next ones.
  import { language, t } from '../../lib/i18n.svelte';
  import type { Searched } from '../../lib/searched.svelte';
  import { num } from '../../lib/text';
  import { searchedPartly } from '../../texts/search';
  let { list }: { list: Searched<T> } = $props();
</script>

{#if list.partly}
  <p class="row small muted" data-partly>
    {searchedPartly(num(list.partly, language.lang))}
    <button type="button" class="btn small" aria-busy={list.busy} onclick={() => void list.searchFurther()}>{t().common.searchOn}</button>
  </p>
{/if}
