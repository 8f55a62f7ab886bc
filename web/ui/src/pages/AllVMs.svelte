<script lang="ts">
  // What is closed for all VMs, and who is exempt from it.
  import Ask from '../components/forms/Ask.svelte';
  import BlockState from '../components/blocks/BlockState.svelte';
  import Do from '../components/forms/Do.svelte';
  import Empty from '../components/tables/Empty.svelte';
  import Lift from '../components/unblock/Lift.svelte';
  import Loading from '../components/common/Loading.svelte';
  import Problem from '../components/common/Problem.svelte';
  import AddExemption from '../features/exemptions/AddExemption.svelte';
  import ExemptionList from '../features/exemptions/ExemptionList.svelte';
  import { send } from '../lib/api';
  import { coveringBlock } from '../lib/bulk';
  import { t } from '../lib/i18n.svelte';
  import { Live } from '../lib/live.svelte';
  import { does, effectOf } from '../lib/restriction';
  import { href } from '../lib/router.svelte';
  import { fleet, readAllPages } from '../lib/state.svelte';
  import type { Block } from '../lib/types';
  import { ui } from '../lib/ui.svelte';
  const texts = $derived(t().allVMs);
  const read = (state: string) => readAllPages<Block>('/v1/blocks', { state, all_vms: true });
  const live = new Live(async () => (await Promise.all(['active', 'pending'].map(read))).flat(), {
    since: () => fleet.rev.blocks, gapMs: 2_000,
  });
  let closing = $state(false);
  let ports = $state('tcp/25');
  let direction = $state('out');
  let publicOnly = $state(false);
  let note = $state('');
  async function close(key: string) {
    const body = { target: { all_vms: true }, kind: 'ports', ports: ports.split(/[\s,]+/).filter(Boolean), direction, reason: 'manual', note, public_only: publicOnly };
    // A second block would look like the first, and keep the port closed when that one is lifted.
    const existing = await coveringBlock(body);
    // eslint-disable-next-line @typescript-eslint/only-throw-error -- forms show a thrown string as it is
    if (existing) throw texts.closedAlready(existing);
    ui.showOutcome({ blocks: [await send<Block>('POST', '/v1/blocks', body, { key })] });
  }
</script>

<div class="page">
  <div class="title"><h1>{texts.title}</h1><Do scope="admin" onclick={() => (closing = true)}>{texts.close}</Do></div>
  {#if live.error}<Problem error={live.error} again={() => live.soon()} />{:else if !live.value}<Loading />{/if}
  {#if live.value}
    <section class="panel" data-all-vms={live.value.length}>
      {#each live.value as b (b.id + b.state)}
        <div class="row body">
          <p class="grow"><a class="mono" href={href('blacklist', b.id)}><strong>{does(b)}</strong></a> {b.protects ? '' : effectOf(b)} <BlockState block={b} /></p>
          <AddExemption block={{ id: b.id, effect: b, reason: b.reason }} />
          {#if fleet.sees('admin')}<Lift id={b.id} shape={b.shape} reason={b.reason} state={b.state} />{/if}
        </div>
      {:else}<Empty icon="shield" title={texts.empty}>{texts.emptyMore}</Empty>{/each}
    </section>
    {#each live.value as b (b.id + b.state)}<ExemptionList of={{ block: b.id }} title="{t().unblock.exceptions}: {does(b)}" />{/each}
  {/if}
</div>
{#if closing}
  <Ask title={texts.close} word={texts.closeNow} danger run={close} onclose={() => (closing = false)}>
    <p>{texts.closeAsk}</p>
    <div class="field"><label for="c-ports">{t().block.ports}</label><input id="c-ports" type="text" required spellcheck="false" bind:value={ports} /></div>
    <div class="field">
      <label for="c-way">{t().block.direction}</label>
      <select id="c-way" bind:value={direction}>{#each Object.entries(t().directions) as [value, text] (value)}<option {value}>{text}</option>{/each}</select>
    </div>
    <label class="check"><input id="c-public-only" type="checkbox" bind:checked={publicOnly} />{t().block.sparePrivate}</label>
    <div class="field"><label for="c-note">{t().block.note}</label><input id="c-note" type="text" maxlength="1024" bind:value={note} /></div>
  </Ask>
{/if}

<style>
  .grow { flex-basis: 220px; }
  a { text-decoration: underline; }
</style>
