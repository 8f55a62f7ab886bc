<script lang="ts" generics="T">
  // Says that a search has compared only the beginning of a long list with the table's words, and offers to go on.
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
