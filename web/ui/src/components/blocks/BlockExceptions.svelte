<script lang="ts">
  // The VMs and addresses that a block leaves out, each with a button that ends the exception. It stands in for the list of
  // exemptions, which the role billing can't read.
  import { t } from '../../lib/i18n.svelte';
  import { nameOf } from '../../lib/text';
  import type { Block } from '../../lib/types';
  import { resume } from '../../lib/undo';
  import { who } from '../../lib/who';
  import Do from '../forms/Do.svelte';
  import Name from '../common/Name.svelte';
  import TargetName from './TargetName.svelte';
  import Time from '../common/Time.svelte';
  let { block }: { block: Block } = $props();
  const texts = $derived(t().unblock);
</script>

<section class="panel" data-exceptions>
  <header><h2>{texts.exceptions}</h2></header>
  <ul class="body stack">
    {#each block.exceptions ?? [] as e (e.target.vm ?? e.target.prefix)}
      <li class="row">
        <span class="grow"><TargetName target={e.target} name={e.vm_name} /></span>
        {#if e.ends_at}<span>{t().blocks.until} <Time at={e.ends_at} /></span>{:else}{texts.noEnd}{/if}
        <span class="muted"><Name text={who(e.actor)} /></span>
        <Do look="small" label="{texts.endException}: {nameOf(e)}" onclick={() => void resume(block, e.target)}>{texts.endException}</Do>
      </li>
    {/each}
  </ul>
</section>
