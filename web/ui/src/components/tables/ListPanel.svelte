<script lang="ts" generics="T">
  // A panel for a list: its title, and an error, a hint for an empty list, or the table.
  import type { Snippet } from 'svelte';
  import type { Paged } from '../../lib/paged.svelte';
  import More from './More.svelte';
  import Problem from '../common/Problem.svelte';
  let { list, title, actions, empty, children }: { list: Paged<T>; title: string; actions?: Snippet; empty: Snippet; children: Snippet } = $props();
</script>

<section class="panel">
  <header><h2>{title}</h2>{@render actions?.()}</header>
  {#if list.error}<div class="body"><Problem error={list.error} /></div>{/if}
  {#if list.items.length}
    <div class="scroll"><table class="cards">{@render children()}</table></div>
    <More {list} />
  {:else if list.loaded && !list.error}{@render empty()}{/if}
</section>
