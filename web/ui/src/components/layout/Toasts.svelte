<script lang="ts">
  import { t } from '../../lib/i18n.svelte';
  import { ui } from '../../lib/ui.svelte';
  import Icon from '../common/Icon.svelte';
  import Outcome from '../blocks/Outcome.svelte';
  import Undo from '../forms/Undo.svelte';
  import Unbroken from '../common/Unbroken.svelte';
  // The page gets this much room at its end, so that nothing stays hidden behind the messages.
  let height = $state(0);
  $effect(() => document.documentElement.style.setProperty('--toasts', `${height}px`));
</script>

<div class="toasts" role="log" aria-live="polite" aria-label={t().common.messages} bind:clientHeight={height}>
  {#each ui.toasts as x (x.id)}
    <div class="notice {x.written ? 'outcome' : x.kind}">
      {#if x.written}<div class="grow"><Outcome {...x.written} brief /></div>
      {:else}<Icon name={x.kind === 'ok' ? 'check' : 'warn'} /><div class="grow"><bdi><Unbroken text={x.text.slice(0, 400)} /></bdi></div>{/if}
      {#if x.undo}<Undo of={x} />{/if}
      <button type="button" class="btn quiet icon-only small" aria-label={t().common.close} onclick={() => ui.drop(x.id)}><Icon name="x" /></button></div>
  {/each}
</div>

<style>
  /* They are on the left, because the buttons of rows and panels are on the right. */
  .toasts { position: fixed; z-index: 60; left: calc(var(--rail) + 24px); bottom: 16px; width: min(520px, 100vw - 24px); display: flex; flex-direction: column; gap: 8px; }
  .notice { box-shadow: var(--shadow); }
  .outcome { align-items: center; gap: 6px; padding: 6px; background: var(--surface); }
  .outcome > .grow { max-height: 40vh; overflow-y: auto; }
  /* One message is enough: the dialog has the same outcome and the same button. */
  :global(body:has(dialog[open] [data-outcome])) .outcome { display: none; }
  @media (max-width: 640px) {
    .toasts { left: 12px; bottom: 62px; }
    .outcome { flex-wrap: wrap; justify-content: flex-end; }
    .outcome > .grow { flex-basis: 100%; max-height: 25vh; }
    .outcome:has(~ .outcome) { display: none; } /* there is room for only one */
  }
</style>
