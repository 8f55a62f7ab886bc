<script lang="ts">
  // Adds the table's own words to the search of the VMs. It is loaded with the first search, so that the first page stays small.
  import type { Paged, Query } from '../../lib/paged.svelte';
  import { vmCells } from '../../lib/rowCells';
  import { Searched } from '../../lib/searched.svelte';
  import type { VM } from '../../lib/types';
  import Partly from '../tables/Partly.svelte';
  /** use gets the list that the table is to show, and nothing when the search ends. */
  let { found, query, use }: { found: Paged<VM>; query: Query; use: (list?: Searched<VM>) => void } = $props();
  // svelte-ignore state_referenced_locally
  const list = new Searched(found, vmCells);
  $effect(() => void list.follow(query));
  $effect(() => {
    use(list);
    return () => use();
  });
</script>

<Partly {list} />
