<script lang="ts">
  // Captures a VM's packets on request, and lists them by remote address and port, with what blocks did to them.
  import Problem from '../../components/common/Problem.svelte';
  import Unbroken from '../../components/common/Unbroken.svelte';
  import { get, path } from '../../lib/api';
  import { saveFile } from '../../lib/csv';
  import { language } from '../../lib/i18n.svelte';
  import { Live } from '../../lib/live.svelte';
  import { href } from '../../lib/router.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { bytes, num, visible } from '../../lib/text';
  import type { Block, Flow, FlowTotal, Flows } from '../../lib/types';
  import Action from './Action.svelte';
  import { flowTexts, verdictText } from './texts';
  let { vm }: { vm: string } = $props();
  const texts = $derived(flowTexts());
  const lengths = [5, 15, 60];
  /** How long the node may need after a capture, in seconds. */
  const grace = 20;
  let seconds = $state(5);
  let keep = $state(false);
  let running = $state.raw<AbortController | null>(null);
  let result = $state.raw<(Flows & { pcap?: string }) | null>(null);
  let error = $state.raw<unknown>(null);
  const shown = $derived(result?.vm === vm ? result : null);
  const count = (n: number) => num(n, language.lang);
  const blockIDs = $derived([...new Set(shown?.flows.flatMap((f) => f.block ?? []))]);
  const blocks = new Live(readBlocks, { of: () => blockIDs.join(), since: () => fleet.rev.blocks });
  $effect(() => () => running?.abort());

  /** Reads the blocks that decide about the flows. A flow whose block has ended, or can't be read, gets no button for it. */
  async function readBlocks(signal: AbortSignal): Promise<Block[]> {
    const read = await Promise.allSettled(blockIDs.map((id) => get<Block>(path('blocks', id), undefined, { signal })));
    return read.flatMap((r) => (r.status === 'fulfilled' && r.value.state === 'active' ? [r.value] : []));
  }

  async function capture() {
    if (running) return;
    running = new AbortController();
    error = null;
    try {
      const route = keep ? path('vms', vm, 'flows', 'packets') : path('vms', vm, 'flows');
      result = await get<Flows>(route, { seconds }, { signal: running.signal, timeoutMs: (seconds + grace) * 1000 });
    } catch (e) {
      error = e;
    } finally {
      running = null;
    }
  }

  function save(pcap: string) {
    const data = Uint8Array.from(atob(pcap), (c) => c.charCodeAt(0));
    saveFile('flows.pcap', new Blob([data]), 'application/vnd.tcpdump.pcap');
  }

  /** Writes the ports in the direction of the packets. */
  function portsOf(f: Flow): string {
    const ports = f.direction === 'in' ? [f.remote_port, f.local_port] : [f.local_port, f.remote_port];
    return ports.some(Boolean) ? `${f.protocol} ${ports.map((p) => p ?? '*').join(' → ')}` : f.protocol;
  }

  function lookOf(f: FlowTotal): string {
    if (f.would || f.verdict === 'limit' || f.verdict === 'unknown') return 'warn';
    return f.verdict === 'pass' ? 'ok' : 'bad';
  }
</script>

{#snippet verdict(f: FlowTotal)}
  <span class="badge {lookOf(f)}">{verdictText(f)}</span>
  {#if f.block}<a href={href('blacklist', f.block)}>{f.block}</a>{/if}
  {#if f.delivered !== undefined && (f.verdict === 'limit' || f.verdict === 'unknown')}
    <span class="small muted">{texts.delivered(count(f.delivered))}</span>
  {/if}
{/snippet}

{#if fleet.sees('support')}
  <section class="panel" data-flows={shown?.flows.length}>
    <header><h2>{texts.title}</h2></header>
    <div class="body stack">
      {#if !shown}<p class="muted">{texts.about}</p>{/if}
      <div class="row">
        <div class="seg" role="radiogroup" aria-label={texts.length}>
          {#each lengths as n (n)}
            <label>
              <input type="radio" name="flows-length" value={n} disabled={!!running} bind:group={seconds} /><span>{texts.seconds(n)}</span>
            </label>
          {/each}
        </div>
        {#if fleet.sees('operator')}<label class="check"><input type="checkbox" bind:checked={keep} />{texts.keep}</label>{/if}
        <button type="button" class="btn" aria-disabled={!!running} onclick={capture}>{texts.start}</button>
        {#if shown?.pcap}
          {@const pcap = shown.pcap}
          <button type="button" class="btn" onclick={() => save(pcap)}>{texts.save}</button>
        {/if}
        <span class="muted" role="status">{running ? texts.capturing(seconds) : ''}</span>
      </div>
      {#if error}<Problem {error} />{/if}
      {#if shown}
        {@const { captured, skipped, one_of, lost } = shown.sampling}
        {#if shown.watch_only}<p class="notice">{texts.watchOnly}</p>{/if}
        {#if !shown.flows.length}<p>{texts.none}</p>{/if}
        {#if shown.flows.length < shown.all}
          <p>{texts.shown(count(shown.flows.length), count(shown.all))}</p>
          <ul>
            {#each shown.totals as total, i (i)}
              <li>{count(total.packets)} · {texts.directions[total.direction]} {@render verdict(total)}</li>
            {/each}
          </ul>
        {/if}
        {#if one_of > 1}<p class="small warn">{texts.sampled(count(captured), count(skipped), count(one_of))}</p>{/if}
        {#if lost}<p class="small warn">{texts.lost(count(lost))}</p>{/if}
        {#each shown.gaps as gap (gap.code)}<p class="small muted">
            {texts.notSeen}
            {texts.gaps[gap.code] ?? visible(gap.text, 200)}
          </p>{/each}
      {/if}
    </div>
    {#if shown?.flows.length}
      <div class="scroll">
        <table>
          <thead>
            <tr>
              <th>{texts.remote}</th><th>{texts.ports}</th><th>{texts.packets}</th><th>{texts.bytes}</th><th>{texts.verdict}</th>
              <th><span class="sr">{texts.actions}</span></th>
            </tr>
          </thead>
          <tbody>
            {#each shown.flows as flow (flow)}
              <tr data-flow="{flow.direction} {flow.remote} {flow.verdict}">
                <td
                  ><span class="mono"><Unbroken text={flow.remote} /></span>
                  <span class="small muted">{texts.directions[flow.direction]}</span></td
                >
                <td class="mono">{portsOf(flow)}</td>
                <td>{count(flow.packets)}</td>
                <td>{bytes(flow.bytes)}</td>
                <td title={visible(flow.why, 300)}>{@render verdict(flow)}</td>
                <td><Action {vm} {flow} block={blocks.value?.find((b) => b.id === flow.block)} /></td>
              </tr>
            {/each}
          </tbody>
        </table>
      </div>
    {/if}
  </section>
{/if}
