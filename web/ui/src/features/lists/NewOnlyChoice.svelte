<script lang="ts">
  // Chooses whether a new feed's block stops only new connections.
  import { own, t } from '../../lib/i18n.svelte';
  import { en } from './en';
  let { checked = $bindable() }: { checked: boolean } = $props();
</script>

<div>
  <label class="check"><input type="checkbox" bind:checked />{t().block.newOnly}</label>
  <p class="small muted">{checked ? t().block.newOnlyHint : own(en).feed.fullHint}</p>
</div>
