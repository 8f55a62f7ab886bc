<script lang="ts">
  // The nodes that have a block in their kernels, and how long that took.
  import Restriction from './Restriction.svelte';
  import { onMount } from 'svelte';
  import { get, path, pause } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { effectOf } from '../../lib/restriction';
  import { nameOf, visible } from '../../lib/text';
  import { span } from '../../lib/time';
  import type { Block, Receipts } from '../../lib/types';
  import { explainError } from '../../lib/ui.svelte';
  import Icon from '../common/Icon.svelte';
  import Name from '../common/Name.svelte';
  import NotCutOff from './NotCutOff.svelte';
  import Outlasted from './Outlasted.svelte';
  import StillBlocked from '../unblock/StillBlocked.svelte';
  import Time from '../common/Time.svelte';
  import Unbroken from '../common/Unbroken.svelte';
  /** began: performance.now() of the click; without it no time is shown. told: the page around it already names the VMs that are not cut off. */
  let { block, began = 0, told = false }: { block: Block; began?: number; told?: boolean } = $props();
  let r = $state.raw<Receipts | null>(null);
  let took = $state(0);
  let trouble = $state('');
  let arrived = $state.raw<Record<string, number>>({});

  onMount(() => {
    const ctl = new AbortController();
    void (async () => {
      for (let i = 0; !ctl.signal.aborted; i++) {
        try {
          // At first, receipts are read often, so that each is shown as it arrives. Later the node waits with its answer until something changes.
          const x = await get<Receipts>(path('blocks', block.id, 'receipts'), i < 15 ? {} : { wait: '5s' }, { signal: ctl.signal, timeoutMs: 12_000 });
          trouble = '';
          if (began) {
            const ms = performance.now() - began;
            const now = { ...arrived };
            for (const y of x.receipts) now[y.node] ??= ms;
            arrived = now;
            if (x.complete && !took) took = ms;
          }
          r = x;
          fleet.receipts(x.receipts);
          if (x.complete && x.unconfirmed.length === 0) return;
        } catch (e) {
          if (ctl.signal.aborted) return;
          trouble = explainError(e).title;
          await pause(1000, ctl.signal);
        }
        await pause(i < 15 ? 60 : 500, ctl.signal);
      }
    })();
    return () => ctl.abort();
  });
  const lifted = $derived(block.state === 'lifted' || block.state === 'ended');
  const stops = $derived(['drop', 'reject', 'redirect'].includes(block.kind));
  const online = $derived(stops && ['online', 'planned'].includes(r?.restriction?.verdict ?? '') && (block.target.vm || block.target.account));
  const over = $derived((!block.since ? t().receipts.cancelled : online ? t().receipts.online : t().receipts.open)(visible(nameOf(block), 60)));
  const name = (id: string) => fleet.nodeName(id);
</script>

<div class="stack" aria-live="polite" data-receipts={r?.complete ? 'complete' : 'waiting'} data-over={lifted || undefined}>
  {#if !told}<NotCutOff vms={r ? r.not_cut_off : block.not_cut_off} kind={block.kind} />{/if}
  {#if r?.still_blocked?.length}<StillBlocked vms={r.still_blocked} />
  {:else if r?.restriction?.level === 'partial'}<p class="notice warn" data-stays><Icon name="part" /><span>{t().restriction.stays} <Restriction of={r.restriction} /></span></p>{/if}
  <Outlasted {block} />
  {#if block.state === 'pending'}
    <p class="notice ok"><Icon name="clock" /><span>{t().receipts.agreed} <Time at={block.starts_at} /> (<Time at={block.starts_at} relative />)</span></p>
  {:else if r?.complete && !r.unconfirmed.some((x) => x.why)}
    <p class="notice ok big"><Icon name="check" /><span><strong><Unbroken text={lifted ? over : t().receipts.inAll(visible(nameOf(block), 60), effectOf(block))} /></strong> {#if took}({span(took, t().time.units)}){/if}</span></p>
  {:else}
    <p class="notice"><Icon name="pulse" /><span>{t().receipts.waiting(r?.receipts.length ?? 0, (r?.receipts.length ?? 0) + (r?.unconfirmed.length ?? fleet.nodes.length))}</span></p>
  {/if}
  {#if trouble}<p class="warn small">{trouble}</p>{/if}
  {#if r}
    <ul class="nodes">
      {#each [...r.receipts].sort((a, b) => a.node.localeCompare(b.node)) as x (x.node)}
        <li data-receipt={x.node}><span class="ok"><Icon name="check" /></span><span class="grow"><Name text={name(x.node)} /></span>{#if arrived[x.node]}<span class="num muted">{span(arrived[x.node]!, t().time.units)}</span>{:else}<Time at={x.at} />{/if}</li>
      {/each}
      {#each r.unconfirmed as x (x.node)}
        <li><span class="warn"><Icon name="clock" /></span><span class="grow"><Name text={name(x.node)} /></span><span class="warn">{t().receipts.not}</span> <Time at={x.since} relative />{#if x.why}<span class="small muted"><bdi>{visible(x.why, 300)}</bdi></span>{/if}</li>
      {/each}
    </ul>
    {#if r.complete && r.unconfirmed.length}<p class="small muted">{t().receipts.away}</p>{/if}
  {/if}
</div>

<style>
  .nodes { display: grid; grid-template-columns: repeat(auto-fill, minmax(min(100%, 260px), 1fr)); gap: 4px 18px; max-height: 300px; overflow-y: auto; }
  li { display: flex; gap: 9px; padding: 3px 0; align-items: baseline; }
  .big { font-size: 1.07rem; }
</style>
