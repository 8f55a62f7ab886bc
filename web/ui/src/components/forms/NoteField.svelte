<script lang="ts">
  // The note of an unblock or an exemption.
  import { t } from '../../lib/i18n.svelte';
  let { value = $bindable(), hint }: { value: string; hint?: string | undefined } = $props();
  const id = $props.id();
</script>

<div class="field">
  <label for={id}>{t().block.note}</label>
  <input {id} name="note" type="text" maxlength="1024" autocomplete="off" placeholder={hint ?? t().block.noteHint} bind:value />
</div>
