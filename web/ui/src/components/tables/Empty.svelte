<script lang="ts">
  // Shown instead of an empty list, with a hint.
  import type { Snippet } from 'svelte';
  import type { IconName } from '../../lib/icons';
  import Icon from '../common/Icon.svelte';
  let { icon, title, children }: { icon: IconName; title: string; children?: Snippet } = $props();
</script>

<div class="empty">
  <Icon name={icon} />
  <p class="head">{title}</p>
  {#if children}<div class="muted text">{@render children()}</div>{/if}
</div>

<style>
  .empty { display: flex; flex-direction: column; align-items: center; text-align: center; gap: 8px; padding: 30px 16px; }
  .empty > :global(.icon) { width: 28px; height: 28px; color: var(--muted); }
  .head { font-weight: 650; }
  .text { max-width: 56ch; }
  .text :global(.code) { margin-top: 10px; text-align: left; }
</style>
