<script lang="ts">
  // Opens the block dialog, or that for filters, with the values of a block that has ended.
  import FilterDialog from '../../features/filters/FilterDialog.svelte';
  import { ratesOf } from '../../lib/blockForm';
  import { markOf, wordsFor } from '../../lib/restriction';
  import { fleet } from '../../lib/state.svelte';
  import { isIncoming } from '../../lib/target';
  import { nameOf, portText } from '../../lib/text';
  import type { Block } from '../../lib/types';
  import { ui } from '../../lib/ui.svelte';
  import Do from '../forms/Do.svelte';
  import Icon from '../common/Icon.svelte';
  let { block: b, small = false }: { block: Block; small?: boolean } = $props();
  const minutes = $derived(b.ends_at ? Math.round((Date.parse(b.ends_at) - Date.parse(b.since ?? b.created_at)) / 60_000) : 0);
  const length = $derived(minutes > 0 ? (minutes % 1440 ? (minutes % 60 ? `${minutes}m` : `${minutes / 60}h`) : `${minutes / 1440}d`) : '');
  let askingForSenders = $state(false);
  function open() {
    askingForSenders = isIncoming(b.target);
    if (askingForSenders) return;
    ui.openBlock(b.target, nameOf(b), {
      kind: b.kind, direction: b.direction, reason: b.reason, note: b.note ?? '', ports: (b.ports ?? []).map(portText).join(', '), redirectTo: b.redirect_to ?? '', end: length,
      publicNote: b.public_note ?? '', mailCustomer: b.mail_customer ?? '', publicOnly: !!b.public_only, newOnly: !!b.new_only, ...ratesOf(b),
      whileHeld: b.target.prefix && !b.ends_on_resale ? !!b.holder : null,
    });
  }
</script>

<Do look={small ? 'small' : ''} scope={fleet.liftScope(b.reason)} label={`${wordsFor(b).again}: ${b.id}`} onclick={open}><Icon name={markOf(b).icon} />{wordsFor(b).again}</Do>
{#if askingForSenders}
  <div class="outside-of-cell">
    <FilterDialog target={b.target} field={b.from ? 'from' : 'except_from'} earlier={b} {length} onclose={() => (askingForSenders = false)} />
  </div>
{/if}

<style>
  .outside-of-cell { display: contents; text-align: left; white-space: normal; }
</style>
