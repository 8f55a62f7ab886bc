<script lang="ts">
  import { icons, type IconName } from '../../lib/icons';
  let { name, label = '' }: { name: IconName; label?: string } = $props();
</script>

{#if label}
  <svg class="icon" viewBox="0 0 24 24" role="img" aria-label={label}><path d={icons[name]} /></svg>
{:else}
  <svg class="icon" viewBox="0 0 24 24" aria-hidden="true"><path d={icons[name]} /></svg>
{/if}
