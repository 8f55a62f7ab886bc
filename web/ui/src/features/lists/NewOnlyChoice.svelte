<script lang="ts">
  // Chooses whether a new feed's block stops only new connections.
  import { own } from '../../lib/i18n.svelte';
  import { en } from './en';
  let { checked = $bindable() }: { checked: boolean } = $props();
  const texts = $derived(own(en).feed);
</script>

<div>
  <label class="check"><input type="checkbox" bind:checked />{texts.newOnly}</label>
  <p class="small muted">{checked ? texts.newOnlyHint : texts.fullHint}</p>
</div>
