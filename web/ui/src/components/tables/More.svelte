<script lang="ts" generics="T">
  // Says how much of a list is shown, with a button that loads more. A page of a history can be empty before its end.
  import { language, t } from '../../lib/i18n.svelte';
  import type { Listed } from '../../lib/paged.svelte';
  import { num } from '../../lib/text';
  let { list }: { list: Listed<T> } = $props();
</script>

{#if list.items.length}
  <div class="row more small muted">
    <span>{t().common.shown(num(list.items.length, language.lang), list.total === undefined ? '' : num(list.total, language.lang))}</span>
    {#if list.next}<button type="button" class="btn small" aria-busy={list.busy} onclick={() => void list.more()}>{t().common.more}</button>{/if}
  </div>
{:else if list.next}
  <div class="row more muted">
    <span>{t().common.unsearched}</span>
    <button type="button" class="btn small" aria-busy={list.busy} onclick={() => void list.more()}>{t().common.searchOn}</button>
  </div>
{/if}

<style>
  .more { padding: 8px 14px; }
</style>
