<script lang="ts">
  // The button that responds to an open incident. It is hidden if nothing is left to do.
  import { t } from '../../lib/i18n.svelte';
  import { isHandled, kindName, quotas, whom, type Incident } from '../../lib/incidents';
  import { block, mitigate } from '../../lib/respond';
  import { visible } from '../../lib/text';
  import Do from '../forms/Do.svelte';
  import Icon from '../common/Icon.svelte';
  let { incident: i, look = 'main' }: { incident: Incident; look?: string } = $props();
  const about = $derived(`${visible(whom(i).name, 40)}: ${kindName(i.kind)}`);
</script>

{#if !i.ended && !isHandled(i)}
  {#if i.case || quotas.includes(i.kind)}
    <Do {look} label="{t().block.open} {about}" onclick={() => void block(i)}><Icon name="ban" />{t().block.open}</Do>
  {:else}
    <Do {look} label="{t().needs.stop} {about}" onclick={() => void mitigate(i)}><Icon name="shield" />{t().needs.stop}</Do>
  {/if}
{/if}
