<script lang="ts">
  // Names the VMs whose packets may still pass although a block applies to them, and says what to do about each.
  import { language, t } from '../../lib/i18n.svelte';
  import { href } from '../../lib/router.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { whyOf } from '../../lib/said';
  import { num, visible } from '../../lib/text';
  import type { Kind, NotCutOff } from '../../lib/types';
  import Icon from '../common/Icon.svelte';
  import Name from '../common/Name.svelte';
  /** kind is the kind of the block. It decides the wording, because a closed port or a limited rate does not cut a VM off. */
  let { vms, kind = 'drop' }: { vms: NotCutOff[] | undefined; kind?: Kind } = $props();
  const few = 5;
  const texts = $derived(t().notCutOff);
  const yet = $derived(kind === 'limit' || kind === 'ports' ? texts.restricted : texts.cutOff);
</script>

{#if vms?.length}
  <div class="notice bad" role="alert" data-not-cut-off={vms.length}>
    <Icon name="warn" />
    <div class="grow">
      {#each vms.slice(0, few) as v (v.vm)}
        <p><strong><a href={href('vms', v.vm)}><Name text={v.name || v.vm} max={60} /></a> {yet}</strong> {texts.why(visible(fleet.nodeName(v.node), 60), visible(whyOf(v), 300))}</p>
      {/each}
      {#if vms.length > few}<p>{t().impact.more(num(vms.length - few, language.lang))}</p>{/if}
    </div>
  </div>
{/if}
