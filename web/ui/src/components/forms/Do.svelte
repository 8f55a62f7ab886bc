<script lang="ts">
  // A button that changes something. It is hidden if the user's scope does not allow the change. If the change can't work now, the button is
  // disabled and says why. A page has one banner for reasons that apply to all its buttons, so there the button says them when it is pressed,
  // as it does an obvious reason. With form, it submits the form with that id, as Enter in a field does.
  import type { Snippet } from 'svelte';
  import { fleet } from '../../lib/state.svelte';
  import type { Scope } from '../../lib/types';
  import { ui, whyNot } from '../../lib/ui.svelte';
  let { scope = 'operator', why = '', obvious = false, look = '', busy = false, label, type = 'button', form, onclick, children }:
    { scope?: Scope; why?: string; obvious?: boolean; look?: string; busy?: boolean; label?: string; type?: 'button' | 'submit'; form?: string; onclick?: () => void; children: Snippet } = $props();
  const not = $derived(why || whyNot(scope));
  const id = $props.id();
  let reason = $state<HTMLElement>();
  function press(e: Event) {
    if (!not && !busy) return onclick?.();
    e.preventDefault();
    if (not && !reason?.checkVisibility()) ui.say(not, 'bad');
  }
</script>

{#if fleet.sees(scope)}
  <button
    type={form ? 'submit' : type} {form} class="btn {look}" aria-disabled={not || busy ? 'true' : undefined} aria-busy={busy || undefined} title={not || undefined} aria-label={label}
    aria-describedby={not ? `${id}-why` : undefined}
    onclick={press}
  >{@render children()}</button>
  {#if not}<span bind:this={reason} class="why-not" class:on-press={!why || obvious} id="{id}-why">{not}</span>{/if}
{/if}
