<script lang="ts">
  // Takes its content out of the document without destroying it, so that every form in it keeps its state. Hiding it would not do: a
  // hidden modal dialog still makes the rest of the page inert.
  import type { Snippet } from 'svelte';
  let { detached, children }: { detached: boolean; children: Snippet } = $props();
  let parent: HTMLDivElement;
  let content: HTMLDivElement;
  let focused: HTMLElement | undefined;
  $effect(() => {
    if (!detached) return;
    const [place, kept] = [parent, content];
    kept.remove();
    return () => {
      if (!place.isConnected) return; // the content is being discarded
      const field = focused;
      place.append(kept);
      for (const dialog of kept.querySelectorAll('dialog')) {
        dialog.close(); // it has left the top layer, but still counts as open
        dialog.showModal();
      }
      field?.focus();
    };
  });
</script>

<div bind:this={parent}><div bind:this={content} onfocusin={(e) => (focused = e.target as HTMLElement)}>{@render children()}</div></div>
