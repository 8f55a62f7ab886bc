<script lang="ts">
  // The button that opens the dialog for lifting a block. A block for an unpaid bill has a second one, which gives time to pay.
  import { t } from '../../lib/i18n.svelte';
  import { wordsFor } from '../../lib/restriction';
  import { fleet } from '../../lib/state.svelte';
  import type { Liftable, Shape } from '../../lib/types';
  import { ui } from '../../lib/ui.svelte';
  import Do from '../forms/Do.svelte';
  import Icon from '../common/Icon.svelte';
  let { id, shape, reason, target, by_support, state: at = 'active', small = false, subject = '', text }:
    Liftable & { id: string; shape: Shape; state?: string; small?: boolean; subject?: string; text?: string } = $props();
  const scope = $derived(fleet.unblockScope({ reason, target, by_support }));
  const word = $derived(text ?? wordsFor({ shape })[at === 'pending' ? 'cancel' : 'lift']);
  const givesTime = $derived(reason === 'unpaid' && !!(target?.vm ?? target?.account ?? target?.prefix) && fleet.sees('support'));
</script>

{#each givesTime ? [true, false] : [false] as timeToPay (timeToPay)}
  {@const name = timeToPay ? t().unblock.giveTime : word}
  <Do look={small ? 'small' : ''} {scope} label={`${name} ${id}`} onclick={() => (ui.lift = { id, shape, reason, state: at, subject, timeToPay })}><Icon name={timeToPay ? 'clock' : 'unlock'} />{name}</Do>
{/each}
