<script lang="ts">
  // The button that undoes the last action. It disappears after some seconds.
  import { clock } from '../../lib/clock.svelte';
  import { t } from '../../lib/i18n.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { ui, type Toast } from '../../lib/ui.svelte';
  import Do from './Do.svelte';
  /** done is called after the attempt to undo, even if that failed: a dialog has to close, because it covers the message about the failure. */
  let { of: toast, done }: { of: Toast; done?: () => void } = $props();
  let busy = $state(false);
  const left = $derived(Math.ceil((toast.until - clock.now) / 1000));
  async function undo() {
    busy = true;
    await ui.undo(toast);
    busy = false;
    done?.();
  }
</script>

{#if toast.undo && left > 0 && ui.toasts.some((x) => x.id === toast.id)}
  <Do scope={fleet.ticketScope} {busy} label={t().undo.go} onclick={() => void undo()}>{t().undo.go} <span class="num muted" aria-hidden="true">{left}</span></Do>
{/if}
