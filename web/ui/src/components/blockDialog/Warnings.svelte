<script lang="ts">
  // What a person should know before a target is blocked, whether it is the only one or one of several.
  import { later } from '../../lib/later';
  import Later from '../common/Later.svelte';
  import { warningOf } from '../../lib/said';
  import type { Block, Impact, Target } from '../../lib/types';
  import ChangedHands from './ChangedHands.svelte';
  import Icon from '../common/Icon.svelte';
  import NotCutOff from '../blocks/NotCutOff.svelte';
  import OpenAddresses from './OpenAddresses.svelte';
  import Outlasted from '../blocks/Outlasted.svelte';
  import Said from '../common/Said.svelte';
  let { block, impact, target }: { block: Block | undefined; impact: Impact | undefined; target: Target | undefined } = $props();
  const warning = $derived(warningOf(block));
</script>

{#if warning}<p class="notice warn" data-warning><Icon name="warn" /><strong><Said text={warning} max={600} /></strong></p>{/if}
{#if block?.advice?.length}<Later load={later.advice} {block} />{/if}
<Outlasted {block} />
<ChangedHands of={impact?.changed_hands} />
<NotCutOff vms={block?.not_cut_off} {block} />
{#if target?.prefix && impact}<OpenAddresses address={target.prefix} vms={impact.vms} />{/if}
