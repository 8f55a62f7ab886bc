<script lang="ts">
  // Lifts many blocks with one request; every element has its own answer.
  import { newKey } from '../../lib/api';
  import { bulk } from '../../lib/bulk';
  import { t } from '../../lib/i18n.svelte';
  import { effectOf, wordsAmong } from '../../lib/restriction';
  import { refusal } from '../../lib/said';
  import { fleet } from '../../lib/state.svelte';
  import type { Block, BulkResult } from '../../lib/types';
  import type { Toast } from '../../lib/ui.svelte';
  import { missingConfirmation } from '../../lib/unblockForm.svelte';
  import { offerBlock } from '../../lib/undo';
  import ConfirmAllVMs from './ConfirmAllVMs.svelte';
  import Dialog from '../forms/Dialog.svelte';
  import Do from '../forms/Do.svelte';
  import Icon from '../common/Icon.svelte';
  import NoteField from '../forms/NoteField.svelte';
  import Outcome from '../blocks/Outcome.svelte';
  import Problem from '../common/Problem.svelte';
  import Said from '../common/Said.svelte';
  import BlockedAttempts from '../incidents/BlockedAttempts.svelte';
  import TargetName from '../blocks/TargetName.svelte';
  import Undo from '../forms/Undo.svelte';
  let { blocks, ondone }: { blocks: Block[]; ondone: () => void } = $props();
  let open = $state(false);
  let busy = $state(false);
  let error = $state.raw<unknown>(null);
  let sent = $state.raw<Block[]>([]);
  let results = $state.raw<BulkResult[] | null>(null);
  let undo = $state.raw<Toast | null>(null);
  let note = $state('');
  let typed = $state('');
  const attempt = $derived({ ops: sent.map(({ id }) => ({ lift: { id, ...(note ? { note } : {}) } })), key: newKey() });
  const onAllVMs = $derived(sent.filter((b) => b.target.all_vms));
  const failed = $derived((results ?? []).filter((r) => r.problem));
  const lifted = $derived((results ?? []).flatMap((r) => r.block ?? []));
  const wordFor = (some: Block[]) => `${wordsAmong(some).lift} ${some.length}`;

  let returning = $state(0);

  /** Opens the dialog, and counts the blocks that billing or a policy would bring back. */
  async function ask() {
    [sent, results, error, undo, note, typed, returning, open] = [[...blocks], null, null, null, '', '', 0, true];
    const tried = await bulk(sent.map((b) => ({ lift: { id: b.id } })), { dryRun: true }).catch(() => []);
    returning = tried.filter((r) => r.block?.reblock).length;
  }

  async function lift() {
    busy = true;
    error = null;
    try {
      results = await bulk(attempt.ops, { key: attempt.key });
      if (lifted.length) undo = offerBlock({ blocks: lifted });
      if (lifted.length === sent.length && !lifted.some((b) => b.still_blocked?.length)) {
        open = false;
        ondone();
      }
    } catch (e) {
      error = e;
    }
    busy = false;
  }
</script>

<Do look="main" scope={fleet.blockScope} onclick={ask}><Icon name="unlock" />{wordFor(blocks)}</Do>

{#if open}
  <Dialog title={sent.every((b) => b.protects) ? wordFor(sent) : t().blocks.bulkTitle(sent.length)} onclose={() => { open = false; if (results) ondone(); }}>
    <div class="stack">
      {#if results}
        {#if lifted.length}<Outcome blocks={lifted} />{/if}
        {#if failed.length}<p class="notice bad"><Icon name="warn" />{t().blocks.bulkRefused(failed.length)}</p>{/if}
        <ul class="stack">{#each failed as r (r.index)}{@const b = sent[r.index]}<li>{#if b}<TargetName target={b.target} name={b.vm_name} label={b.target_label} />{/if} {#if r.problem}<Said text={refusal(r.problem)} max={300} />{/if}</li>{/each}</ul>
      {:else}
        <p>{t().blocks.bulkAsk}</p>
        <ul>{#each sent.slice(0, 12) as b (b.id)}<li><TargetName target={b.target} name={b.vm_name} label={b.target_label} /> <span class="muted">{t().reasons[b.reason] ?? b.reason}, {effectOf(b)}</span></li>{/each}</ul>
        {#if sent.length > 12}<p class="muted">{t().impact.more(String(sent.length - 12))}</p>{/if}
        <BlockedAttempts blocks={sent.map((b) => b.id)} />
        <NoteField bind:value={note} />
        {#if onAllVMs.length}<ConfirmAllVMs blocks={onAllVMs} bind:typed />{/if}
      {/if}
      {#if returning}<p class="notice warn" data-reblock>{t().unblock.reblockSome(returning)}</p>{/if}
      {#if error}<Problem {error} />{/if}
    </div>
    {#snippet footer()}
      {#if undo}<Undo of={undo} done={() => { open = false; ondone(); }} />{/if}
      <button type="button" class="btn" onclick={() => { open = false; if (results) ondone(); }}>{t().common.close}</button>
      {#if !results}
        <Do look="main" scope={fleet.blockScope} {busy} why={missingConfirmation(sent, typed)} onclick={lift}>
          {wordFor(sent)}
        </Do>
      {/if}
    {/snippet}
  </Dialog>
{/if}
