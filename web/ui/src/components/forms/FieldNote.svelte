<script lang="ts">
  // An error below its field. Forms do not use it themselves: Problem puts it there.
  import type { Explained } from '../../lib/ui.svelte';
  import Icon from '../common/Icon.svelte';
  import Said from '../common/Said.svelte';
  let { id, note }: { id: string; note: Explained } = $props();
</script>

<div {id} class="notice bad" role="alert">
  <Icon name="warn" />
  <div class="grow">
    <strong><Said text={note.title} max={600} /></strong>
    {note.todo}
    {#each note.fields.slice(0, 8) as text, i (i)}<p><Said {text} max={600} /></p>{/each}
  </div>
</div>

<style>
  .notice {
    gap: 6px;
    padding: 6px 10px;
    font-size: 0.9rem;
    overflow-wrap: anywhere;
    scroll-margin: 80px; /* a phone's menu covers the bottom of the page */
  }
</style>
