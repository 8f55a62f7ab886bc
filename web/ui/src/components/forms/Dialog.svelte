<script lang="ts">
  // A modal dialog. It keeps the focus inside and gives it back; Escape and Back close it, Ctrl+Enter presses the main button.
  import type { Snippet } from 'svelte';
  import { t } from '../../lib/i18n.svelte';
  import { router } from '../../lib/router.svelte';
  import Icon from '../common/Icon.svelte';
  import Unbroken from '../common/Unbroken.svelte';
  let { title, onclose, wide = false, children, footer }: { title: string; onclose: () => void; wide?: boolean; children: Snippet; footer?: Snippet } = $props();
  const id = $props.id();
  let el: HTMLDialogElement;
  function key(e: KeyboardEvent) {
    // The focus is on the body when the element that had it has disappeared.
    const mine = e.target === document.body ? [...document.querySelectorAll('dialog[open]')].at(-1) === el : el.contains(e.target as Node);
    if (e.key !== 'Enter' || !(e.ctrlKey || e.metaKey) || !mine) return;
    e.preventDefault();
    el.querySelector<HTMLElement>('footer .btn.main, footer .btn.danger')?.click();
  }
  const before = document.activeElement;
  $effect(() => {
    if (el.isConnected) el.showModal(); // otherwise Detachable opens it
    router.catchBack();
    // The focus goes to the first field or, if there is none, to the main button.
    const fields = [...el.querySelectorAll<HTMLElement>('.content :is(input:not([type=checkbox], [type=radio]), select, textarea):enabled')];
    (fields.find((f) => f.checkVisibility()) ?? el.querySelector<HTMLElement>('footer .btn.main') ?? el.querySelector<HTMLElement>('footer .btn'))?.focus();
    return () => {
      el.close();
      // The browser does not give the focus back, because the dialog has left the page. The element from which it was opened may be gone too, for
      // example the row of a block that was lifted.
      if (document.activeElement && document.activeElement !== document.body) return;
      const to = before instanceof HTMLElement && before !== document.body && before.isConnected ? before : document.getElementById('main');
      to?.focus({ preventScroll: true });
    };
  });
</script>

<svelte:window onkeydown={key} />

<dialog bind:this={el} class:wide aria-labelledby="{id}-title" oncancel={(e) => { e.preventDefault(); onclose(); }}>
  <header>
    <h2 id="{id}-title"><Unbroken text={title} /></h2>
    <button type="button" class="btn quiet icon-only" onclick={onclose} aria-label={t().common.close}><Icon name="x" /></button>
  </header>
  <div class="content">{@render children()}</div>
  {#if footer}<footer>{@render footer()}</footer>{/if}
</dialog>

<style>
  dialog {
    width: min(560px, calc(100vw - 24px)); max-height: calc(100vh - 40px); padding: 0; border: 1px solid var(--line); border-radius: 12px;
    background: var(--surface); color: var(--text); box-shadow: var(--shadow); overflow: hidden;
  }
  dialog[open] { display: flex; flex-direction: column; }
  dialog.wide { width: min(940px, calc(100vw - 24px)); }
  dialog::backdrop { background: rgb(5 10 16 / 60%); }
  header { display: flex; align-items: center; gap: 10px; padding: 12px 12px 12px 18px; border-bottom: 1px solid var(--line); flex: none; }
  h2 { flex: 1; font-size: 1.08rem; }
  .content { padding: 16px 18px; overflow-y: auto; flex: 1 1 auto; min-height: 0; }
  footer { display: flex; flex-wrap: wrap; justify-content: flex-end; gap: 8px; padding: 12px 18px; border-top: 1px solid var(--line); flex: none; align-items: center; }
  @media (max-width: 640px) {
    dialog, dialog.wide { width: 100vw; max-width: 100vw; max-height: 100dvh; height: 100dvh; margin: 0; border: 0; border-radius: 0; }
    .content { padding: 14px 12px; }
    footer { padding: 10px 12px calc(10px + env(safe-area-inset-bottom)); }
  }
</style>
