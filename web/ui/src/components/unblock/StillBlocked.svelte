<script lang="ts">
  // Names the VMs that stay blocked after a block is lifted: by other blocks, or by a node that may not have removed it yet.
  import { language, t } from '../../lib/i18n.svelte';
  import { reasonOf, wordsFor, type Shaped } from '../../lib/restriction';
  import { href } from '../../lib/router.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { whyOf } from '../../lib/said';
  import { num, visible } from '../../lib/text';
  import type { StillBlocked } from '../../lib/types';
  import Icon from '../common/Icon.svelte';
  import Name from '../common/Name.svelte';
  let { vms, lifted, onclose }: { vms: StillBlocked[]; lifted?: Shaped; onclose?: (() => void) | undefined } = $props();
  const few = 5;
  const texts = $derived(t().stillBlocked);
</script>

<div class="notice warn" data-still-blocked={vms.length}>
  <Icon name="ban" />
  <div class="grow">
    {#each vms.slice(0, few) as v (v.vm)}
      <p>
        <strong><a href={href('vms', v.vm)} onclick={onclose}><Name text={v.name || v.vm} max={60} /></a></strong>
        {#if v.by?.length || v.other_reasons}
          {texts.by}
          {#each (v.by ?? []).slice(0, 6) as b, i (b.block)}{i ? ', ' : ''}<a href={href('blacklist', b.block)} onclick={onclose}>{reasonOf(b.reason)}</a>{/each}{#if v.other_reasons}{v.by?.length ? ', ' : ''}{texts.others}{/if}.
        {/if}
        {#if v.why}{wordsFor(lifted).mayStay}: {t().runsOn(visible(fleet.nodeName(v.node), 60), visible(whyOf(v), 300))}{/if}
      </p>
    {/each}
    {#if vms.length > few}<p>{t().impact.more(num(vms.length - few, language.lang))}</p>{/if}
  </div>
</div>
