<script lang="ts">
  // One block: what it blocks and why, where it is in force, and how many packets it has dropped.
  import BlockAgain from '../components/blocks/BlockAgain.svelte';
  import BlockEdit from '../components/blocks/BlockEdit.svelte';
  import BlockExceptions from '../components/blocks/BlockExceptions.svelte';
  import BlockState from '../components/blocks/BlockState.svelte';
  import ConfirmBar from '../components/blocks/ConfirmBar.svelte';
  import Do from '../components/forms/Do.svelte';
  import DropsPanel from '../components/traffic/DropsPanel.svelte';
  import Icon from '../components/common/Icon.svelte';
  import Lift from '../components/unblock/Lift.svelte';
  import Loading from '../components/common/Loading.svelte';
  import Name from '../components/common/Name.svelte';
  import Outcome from '../components/blocks/Outcome.svelte';
  import Problem from '../components/common/Problem.svelte';
  import TargetName from '../components/blocks/TargetName.svelte';
  import Time from '../components/common/Time.svelte';
  import AddExemption from '../features/exemptions/AddExemption.svelte';
  import ExemptionList from '../features/exemptions/ExemptionList.svelte';
  import EditFilter from '../features/filters/EditFilter.svelte';
  import { filterTexts } from '../features/filters/texts';
  import Unbroken from '../components/common/Unbroken.svelte';
  import { get, path } from '../lib/api';
  import { language, t } from '../lib/i18n.svelte';
  import { Live } from '../lib/live.svelte';
  import { noteText } from '../lib/note';
  import { watchRenewals } from '../lib/renewals';
  import { directionOf, does, markOf, summaryOf, typeOf, wordsFor } from '../lib/restriction';
  import { fleet } from '../lib/state.svelte';
  import { bytes, nameOf, num, visible } from '../lib/text';
  import { resume } from '../lib/undo';
  import { who } from '../lib/who';
  import type { Block } from '../lib/types';
  import { resaleTexts } from '../texts/resale';
  let { id }: { id: string } = $props();
  const renews = watchRenewals();
  // Counters change without an event.
  const live = new Live((signal) => get<Block>(path('blocks', id), undefined, { signal }), { of: () => id, since: () => fleet.rev.blocks, everyMs: 4000 });
  const b = $derived(live.value);
  const words = $derived(wordsFor(b));
  const error = $derived(live.error);
  let edit = $state(false);
  const open = $derived(b?.state === 'active' || b?.state === 'pending');
  const senders = $derived((b?.from ?? b?.except_from)?.prefixes);
  const scope = $derived(fleet.liftScope(b?.reason));
</script>

<div class="page">
  {#if error && !b}<Problem {error} again={() => live.soon()} />{/if}
  {#if !b}{#if !error}<Loading />{/if}
  {:else}
    <div class="title">
      <h1><Icon name={markOf(b).icon} /><span><Name text={nameOf(b)} max={60} />: {visible(summaryOf(b), 100)}</span> <BlockState block={b} /></h1>
      {#if open}
        <Do {scope} onclick={() => (edit = true)}><Icon name="edit" />{t().blocks.times}</Do>
        {#if b.target.to_vm || b.target.to_account}<EditFilter id={b.id} bySupport={b.by_support} />{/if}
        {#if b.paused}<Do onclick={() => void resume(b)}><Icon name={markOf(b).icon} />{words.resume}</Do>{/if}
        {#if b.target.all_vms}<AddExemption block={{ id: b.id, effect: b, reason: b.reason }} />{/if}
        <Lift id={b.id} shape={b.shape} reason={b.reason} target={b.target} by_support={b.by_support} state={b.state} />
      {:else if !b.target.all_vms}<BlockAgain block={b} />{/if}
    </div>
    {#if error}<Problem {error} />{/if}
    {#if b.target_gone && open}<p class="notice"><Icon name="info" /><span>{t().blocks.goneMore}</span></p>{/if}
    {#if b.confirm_by}<ConfirmBar block={b} onchange={(x) => (live.value = x)} />{/if}
    <div class="cols">
      <section class="panel">
        <header><h2>{words.name}</h2></header>
        <dl class="facts body">
          <dt>{t().vms.id}</dt><dd class="mono">{b.id}</dd>
          <dt>{t().blocks.target}</dt><dd><TargetName target={b.target} name={b.vm_name} label={b.target_label} gone={b.target_gone} /></dd>
          {#if b.holder}<dt>{t().block.holder}</dt><dd data-holder><TargetName target={b.holder} /></dd>{/if}
          {#if b.ends_on_resale && open}<dt>{resaleTexts().term}</dt><dd data-resale>{resaleTexts().when}</dd>{/if}
          <dt>{t().blocks.kind}</dt><dd>{typeOf(b)} <span class="mono"><Name text={does(b)} max={400} /></span> · {directionOf(b)}</dd>
          {#if senders}<dt>{filterTexts().senders}</dt><dd class="mono" data-senders>{#each senders as sender (sender)}<div><Unbroken text={sender} /></div>{/each}</dd>{/if}
          <dt>{t().blocks.reason}</dt><dd><Name text={t().reasons[b.reason] ?? b.reason} /></dd>
          {#if b.note}<dt>{t().block.note}</dt><dd><Name text={noteText(b.note)} max={4096} lines /></dd>{/if}
          {#if b.public_note}<dt>{t().block.publicNote}</dt><dd><Name text={b.public_note} max={4096} lines /></dd>{/if}
          <dt>{t().blocks.actor}</dt><dd><Name text={who(b.actor)} /></dd>
          <dt>{t().blocks.created}</dt><dd><Time at={b.created_at} /></dd>
          {#if b.starts_at}<dt>{t().block.start}</dt><dd><Time at={b.starts_at} /></dd>{/if}
          {#if b.since}<dt>{t().blocks.since}</dt><dd><Time at={b.since} /> (<Time at={b.since} relative />)</dd>{/if}
          <dt>{t().blocks.until}</dt><dd>{#if b.lifted_at}<Time at={b.lifted_at} /> · <Name text={who(b.lifted_by ?? '')} />{:else if renews(b)}{t().due.whileOpen}{:else if b.ends_at}<Time at={b.ends_at} /> (<Time at={b.ends_at} relative />){:else}{words.noEnd}{/if}</dd>
          {#if b.unblock_note}<dt>{words.liftNote}</dt><dd data-unblock-note><Name text={b.unblock_note} max={4096} lines /></dd>{/if}
          {#if b.counters}<dt>{t().blocks.dropped}</dt><dd class="num">{num(b.counters.packets, language.lang)} ({bytes(b.counters.bytes)})</dd>{/if}
          {#each b.upstream ?? [] as r, i (i)}<dt>{t().blocks.upstream}</dt><dd><span class="mono"><Unbroken text={r.route} /></span> {r.at ? t().blocks.discards(r.peer ?? '', r.node ?? '') : (r.why ?? '')}</dd>{/each}
        </dl>
      </section>
      <section class="panel">
        <header><h2>{t().receipts.title}</h2></header>
        <div class="body"><Outcome blocks={[b]} /></div>
      </section>
    </div>
    {#if open && b.exceptions?.length && !fleet.sees('viewer')}<BlockExceptions block={b} />{/if}
    {#if open && fleet.sees('viewer')}<ExemptionList of={{ block: b.id }} />{/if}
    {#if fleet.sees('viewer') && b.state !== 'pending'}<DropsPanel path={path('blocks', b.id, 'drops')} by="node" />{/if}
    {#if edit}<BlockEdit block={b} onclose={() => (edit = false)} ondone={(x) => (live.value = { ...b, ...x })} />{/if}
  {/if}
</div>
