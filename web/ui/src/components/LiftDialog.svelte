<script lang="ts">
  // Asks whether to lift a block, lifts it, and shows when all kernels have removed it. It is not part of a page, because the row from
  // which it was opened disappears with the block.
  import Restriction from './Restriction.svelte';
  import { onMount } from 'svelte';
  import { get, newKey, path, send } from '../lib/api';
  import { t } from '../lib/i18n.svelte';
  import { reasonOf } from '../lib/restriction';
  import { fleet } from '../lib/state.svelte';
  import type { Block, Preview } from '../lib/types';
  import type { Toast } from '../lib/ui.svelte';
  import { offerBlock } from '../lib/undo';
  import Dialog from './Dialog.svelte';
  import Do from './Do.svelte';
  import Icon from './Icon.svelte';
  import Problem from './Problem.svelte';
  import ReceiptList from './ReceiptList.svelte';
  import StillBlockedVMs from './StillBlocked.svelte';
  import TargetName from './TargetName.svelte';
  import Undo from './Undo.svelte';
  let { id, reason, state: at, onclose }: { id: string; reason: string; state: string; onclose: () => void } = $props();
  let busy = $state(false);
  let error = $state.raw<unknown>(null);
  let done = $state.raw<Block | null>(null);
  let began = $state(0);
  let undo = $state.raw<Toast | null>(null);
  const key = newKey(); // a second try has the same key, so that it takes effect only once
  const scope = $derived(fleet.liftScope(reason));
  const word = $derived(at === 'pending' ? t().blocks.cancel : t().blocks.lift);

  let block = $state.raw<Block | null>(null);
  // The block after a dry run, which says what stays blocked.
  let would = $state.raw<Block | undefined>();
  onMount(() => {
    const ctl = new AbortController();
    void (async () => {
      try {
        const b = (block = await get<Block>(path('blocks', id), undefined, { signal: ctl.signal }));
        if (b.state !== 'active') return;
        const preview = await send<Preview>('DELETE', path('blocks', id), undefined, { query: { dry_run: true }, signal: ctl.signal });
        would = preview.would.block;
      } catch {
        // The block can be lifted without the dry run.
      }
    })();
    return () => ctl.abort();
  });

  async function lift() {
    busy = true;
    error = null;
    began = performance.now();
    try {
      done = await send<Block>('DELETE', path('blocks', id), undefined, { key });
      fleet.rev.blocks++;
      undo = offerBlock([block ?? done], t().blocks.liftedNow);
    } catch (e) {
      error = e;
    }
    busy = false;
  }
</script>

<Dialog title={t().blocks.liftTitle} {onclose}>
  <div class="stack">
    {#if block}<p data-lift-target><strong><TargetName target={block.target} name={block.vm_name} gone={block.target_gone} /></strong></p>{/if}
    {#if done}
      <ReceiptList block={done} {began} />
    {:else}
      <p>{at === 'pending' ? t().blocks.cancelAsk : t().blocks.liftAsk(reasonOf(reason))}</p>
      {#if would?.still_blocked?.length}<StillBlockedVMs vms={would.still_blocked} {onclose} />
      {:else if would?.restriction?.level === 'partial'}<p class="notice warn" data-stays><Icon name="part" /><span>{t().restriction.stays} <Restriction of={would.restriction} /></span></p>
      {:else if ['online', 'planned'].includes(would?.restriction?.verdict ?? '') && (block?.target.vm || block?.target.account)}<p class="notice" data-freed><Icon name="unlock" /><span>{t().blocks.freed}</span></p>{/if}
    {/if}
    {#if error}<Problem {error} />{/if}
  </div>
  {#snippet footer()}
    {#if undo}<Undo of={undo} done={onclose} />{/if}
    <button type="button" class="btn" onclick={onclose}>{t().common.close}</button>
    {#if !done}<Do look="main" {scope} {busy} onclick={lift}><Icon name="unlock" />{word}</Do>{/if}
  {/snippet}
</Dialog>
