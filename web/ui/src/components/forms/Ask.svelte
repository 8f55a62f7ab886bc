<script lang="ts">
  // A dialog that asks before an action that is hard to undo, runs it, and shows errors. If no answer arrives, the next try has the same
  // idempotency key, so that the action takes effect only once.
  import type { Snippet } from 'svelte';
  import { ApiError, newKey } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import type { Scope } from '../../lib/types';
  import { whyNot } from '../../lib/ui.svelte';
  import Dialog from './Dialog.svelte';
  import Do from './Do.svelte';
  import Problem from '../common/Problem.svelte';
  let { title, word, danger = false, scope = 'admin', why = '', run, onclose, children }: {
    title: string; word: string; danger?: boolean; scope?: Scope;
    /** Why the form can't be sent yet. */
    why?: string;
    run: (key: string) => Promise<unknown>; onclose: () => void; children?: Snippet;
  } = $props();
  let busy = $state(false);
  let error = $state.raw<unknown>(null);
  let key = newKey();
  const id = $props.id();
  async function go(e: SubmitEvent) {
    e.preventDefault();
    if (busy || why || whyNot(scope)) return; // Enter can submit a form whose button is hidden
    busy = true;
    error = null;
    try {
      await run(key);
      onclose();
    } catch (e) {
      error = e;
      if (e instanceof ApiError && e.status >= 400 && e.status < 500) key = newKey();
    }
    busy = false;
  }
</script>

<Dialog {title} {onclose}>
  <form class="stack" {id} onsubmit={go}>
    {@render children?.()}
    {#if error}<Problem {error} />{/if}
  </form>
  {#snippet footer()}
    <button type="button" class="btn" onclick={onclose}>{t().common.cancel}</button>
    <Do {scope} {why} look={danger ? 'danger' : 'main'} {busy} form={id}>{word}</Do>
  {/snippet}
</Dialog>
