<script lang="ts">
  // One line of the list of what needs the user, with its buttons.
  import type { Snippet } from 'svelte';
  import type { IconName } from '../../lib/icons';
  import Icon from '../common/Icon.svelte';
  let { icon, look = 'warn', kind, children, buttons }: { icon: IconName; look?: string; kind: string; children: Snippet; buttons: Snippet } = $props();
</script>

<div class="notice" data-need={kind}>
  <span class={look}><Icon name={icon} /></span>
  <div class="grow row">
    <div class="grow text">{@render children()}</div>
    {@render buttons()}
  </div>
</div>

<style>
  .notice { align-items: baseline; padding-block: 7px; }
  .row > :global(.quiet) { color: var(--muted); font-weight: 400; }
  .text { flex-basis: 260px; }
</style>
