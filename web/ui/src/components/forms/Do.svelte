<script lang="ts">
  // A button that changes something. It is hidden if the user's scope does not allow the change. If the change can't work now, the button is
  // disabled and says why. With form, it submits the form with that id, as Enter in a field does.
  import type { Snippet } from 'svelte';
  import { fleet } from '../../lib/state.svelte';
  import type { Scope } from '../../lib/types';
  import { whyNot } from '../../lib/ui.svelte';
  let { scope = 'operator', why = '', look = '', busy = false, label, type = 'button', form, onclick, children }:
    { scope?: Scope; why?: string; look?: string; busy?: boolean; label?: string; type?: 'button' | 'submit'; form?: string; onclick?: () => void; children: Snippet } = $props();
  const not = $derived(why || whyNot(scope));
  const id = $props.id();
</script>

{#if fleet.sees(scope)}
  <button
    type={form ? 'submit' : type} {form} class="btn {look}" aria-disabled={not || busy ? 'true' : undefined} aria-busy={busy || undefined} title={not || undefined} aria-label={label}
    aria-describedby={not ? `${id}-why` : undefined}
    onclick={(e) => { if (not || busy) e.preventDefault(); else onclick?.(); }}
  >{@render children()}</button>
  {#if not}<span class="sr" id="{id}-why">{not}</span>{/if}
{/if}
