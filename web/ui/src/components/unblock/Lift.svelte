<script lang="ts">
  // The button that opens the dialog for lifting a block.
  import { wordsFor } from '../../lib/restriction';
  import { fleet } from '../../lib/state.svelte';
  import type { Shape } from '../../lib/types';
  import { ui } from '../../lib/ui.svelte';
  import Do from '../forms/Do.svelte';
  import Icon from '../common/Icon.svelte';
  let { id, shape, reason, state: at = 'active', small = false, subject = '' }:
    { id: string; shape: Shape; reason: string; state?: string; small?: boolean; subject?: string } = $props();
  const scope = $derived(fleet.liftScope(reason));
  const word = $derived(wordsFor({ shape })[at === 'pending' ? 'cancel' : 'lift']);
</script>

<Do look={small ? 'small' : ''} {scope} label={`${word} ${id}`} onclick={() => (ui.lift = { id, shape, reason, state: at, subject })}><Icon name="unlock" />{word}</Do>
