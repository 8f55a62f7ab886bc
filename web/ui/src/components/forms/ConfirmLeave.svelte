<script lang="ts">
  // Asks before unsaved changes are lost. It reacts after the URL has changed, because the browser's Back can't be cancelled.
  import { t } from '../../lib/i18n.svelte';
  import { href, router } from '../../lib/router.svelte';
  import { unsaved } from '../../lib/unsaved.svelte';
  import Dialog from './Dialog.svelte';
  const forms = $derived([...unsaved]);
  const first = $derived(forms[0]);
  const stay = () => first && router.go(`${href(...first.parts)}?section=${first.id}`);
</script>

<svelte:window onbeforeunload={(e: Event) => first && e.preventDefault()} />

{#if first && href(...first.parts) !== href(...router.parts)}
  <Dialog title={t().unsaved.title} onclose={stay}>
    <p>{t().unsaved.where} <strong>{forms.map((f) => f.title).join(', ')}</strong></p>
    {#snippet footer()}
      <button type="button" class="btn" onclick={() => unsaved.clear()}>{t().unsaved.leave}</button>
      <button type="button" class="btn main" onclick={stay}>{t().unsaved.stay}</button>
    {/snippet}
  </Dialog>
{/if}
