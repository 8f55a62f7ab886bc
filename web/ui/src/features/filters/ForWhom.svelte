<script lang="ts">
  // Chooses between all VMs and one customer.
  import TargetPicker from '../../components/blocks/TargetPicker.svelte';
  import type { Target } from '../../lib/types';
  import { trafficTo } from './block';
  import { filterTexts } from './texts';
  let { all = $bindable(), customer = $bindable() }: { all: boolean; customer: Target | undefined } = $props();
  const texts = $derived(filterTexts());
</script>

<fieldset class="field">
  <legend class="label">{texts.forWhom}</legend>
  <div class="seg">
    <label><input type="radio" name="for-whom" value={true} bind:group={all} /><span>{texts.whom.all}</span></label>
    <label><input type="radio" name="for-whom" value={false} bind:group={all} /><span>{texts.whom.one}</span></label>
  </div>
  {#if all}<span class="hint">{texts.allHint}</span>{/if}
</fieldset>
{#if !all}
  <TargetPicker bind:target={customer} title={texts.customer} hint={texts.customer} />
  {#if customer && !trafficTo(customer)}<p class="notice warn">{texts.needCustomer}</p>{/if}
{/if}
