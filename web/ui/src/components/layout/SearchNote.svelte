<script lang="ts">
  // The first line in a list of hits: how the time in the search was read, or why the search has no answer.
  import type { Hits } from '../../lib/find';
  import Name from '../common/Name.svelte';
  let { note }: { note: NonNullable<Hits['note']> } = $props();
</script>

<li role="option" aria-selected="false" aria-disabled="true" class="small {note.bad ? 'bad' : 'muted'}" data-note>
  <Name text={note.text} max={400} />
</li>

<style>
  li {
    padding: 7px 9px;
  }
</style>
