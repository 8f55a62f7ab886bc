<script lang="ts">
  // The result of blocking several targets at once.
  import { severalText } from '../../lib/restriction';
  import type { Choice } from '../../lib/choices';
  import { t } from '../../lib/i18n.svelte';
  import { refusal, warningOf } from '../../lib/said';
  import type { BulkResult } from '../../lib/types';
  import Icon from '../common/Icon.svelte';
  import Name from '../common/Name.svelte';
  import NotCutOff from '../blocks/NotCutOff.svelte';
  import ReceiptList from '../blocks/ReceiptList.svelte';
  import Said from '../common/Said.svelte';
  let { sent, results, began }: { sent: Choice[]; results: BulkResult[]; began: number } = $props();
  const made = $derived(results.flatMap((r) => (r.block ? [r.block] : [])));
  const failed = $derived(results.filter((r) => r.problem));
  const warned = $derived(results.filter((r) => r.block?.warning));
  // Kernels apply changes in order, so a kernel that has the last block has them all.
  const last = $derived(made.reduce((a, b) => (b.index >= (a?.index ?? 0) ? b : a), made[0]));
</script>

<div class="stack" data-several={made.length}>
  {#if made.length}<p class="notice ok"><Icon name="check" /><strong>{severalText(made)}</strong></p>{/if}
  {#if failed.length}
    <div class="notice bad" data-refused={failed.length}><Icon name="warn" /><div class="grow"><strong>{t().block.severalNot(failed.length)}</strong>
      <ul>{#each failed.slice(0, 50) as r (r.index)}<li><Name text={sent[r.index]?.name ?? ''} max={50} />: <Said text={refusal(r.problem!)} max={300} /></li>{/each}</ul></div></div>
  {/if}
  {#each warned.slice(0, 50) as r (r.index)}
    <p class="notice warn" data-warning><Icon name="warn" /><span><Name text={sent[r.index]?.name ?? ''} max={50} />: <Said text={warningOf(r.block)} max={300} /></span></p>
  {/each}
  <NotCutOff vms={made.flatMap((b) => b.not_cut_off ?? [])} kind={last?.kind} />
  {#if last}{#key last.index}<ReceiptList block={last} {began} told />{/key}{/if}
</div>
