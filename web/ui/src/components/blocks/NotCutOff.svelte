<script lang="ts">
  // Names the VMs whose packets may still pass although a block applies to them, and says what to do about each.
  import { language, t } from '../../lib/i18n.svelte';
  import { wordsFor, type Shaped } from '../../lib/restriction';
  import { href } from '../../lib/router.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { whyOf } from '../../lib/said';
  import { num, visible } from '../../lib/text';
  import type { NotCutOff } from '../../lib/types';
  import Icon from '../common/Icon.svelte';
  import Name from '../common/Name.svelte';
  let { vms, block }: { vms: NotCutOff[] | undefined; block: Shaped } = $props();
  const few = 5;
</script>

{#if vms?.length}
  <div class="notice bad" role="alert" data-not-cut-off={vms.length}>
    <Icon name="warn" />
    <div class="grow">
      {#each vms.slice(0, few) as v (v.vm)}
        <p><strong><a href={href('vms', v.vm)}><Name text={v.name || v.vm} max={60} /></a> {wordsFor(block).notYet}</strong> {t().runsOn(visible(fleet.nodeName(v.node), 60), visible(whyOf(v), 300))}</p>
      {/each}
      {#if vms.length > few}<p>{t().impact.more(num(vms.length - few, language.lang))}</p>{/if}
    </div>
  </div>
{/if}
