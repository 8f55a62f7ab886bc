<script lang="ts">
  // Asks what to unblock and when, previews it, and shows the result. It is not part of a page, because the row from which it was opened
  // disappears with the block.
  import { onMount } from 'svelte';
  import { ApiError, get, newKey, path, pause, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import type { Written } from '../../lib/outcome';
  import { effectOf, reasonOf, wordingOf, wordsFor } from '../../lib/restriction';
  import { refusal } from '../../lib/said';
  import { fleet } from '../../lib/state.svelte';
  import type { Block, Preview, Shape, UnblockRequest } from '../../lib/types';
  import type { Toast } from '../../lib/ui.svelte';
  import { mayPause, missingConfirmation, partOf, UnblockForm, wideKind } from '../../lib/unblockForm.svelte';
  import { offerBlock } from '../../lib/undo';
  import { who } from '../../lib/who';
  import { liftTexts } from '../../texts/liftDialog';
  import BlockedAttempts from '../incidents/BlockedAttempts.svelte';
  import ConfirmAllVMs from './ConfirmAllVMs.svelte';
  import Dialog from '../forms/Dialog.svelte';
  import Do from '../forms/Do.svelte';
  import Icon from '../common/Icon.svelte';
  import Name from '../common/Name.svelte';
  import NoteField from '../forms/NoteField.svelte';
  import Outcome from '../blocks/Outcome.svelte';
  import Problem from '../common/Problem.svelte';
  import Said from '../common/Said.svelte';
  import TargetName from '../blocks/TargetName.svelte';
  import UnblockChoices from './UnblockChoices.svelte';
  import UnblockPreview from './UnblockPreview.svelte';
  import Undo from '../forms/Undo.svelte';
  /** subject is the VM or address that the user was looking at. The block may be on more. */
  let { id, shape, reason, state: at, subject, timeToPay = false, onclose }:
    { id: string; shape: Shape; reason: string; state: string; subject: string; timeToPay?: boolean; onclose: () => void } = $props();
  const debounceMs = 150;
  const form = new UnblockForm();
  let block = $state.raw<Block | null>(null);
  let preview = $state.raw<Preview | null>(null);
  let done = $state.raw<Written | null>(null);
  let undo = $state.raw<Toast | null>(null);
  let error = $state.raw<unknown>(null);
  let busy = $state(false);
  let began = $state(0);
  let note = $state('');
  let typed = $state('');
  // A second try of the same request has the same key, so that it takes effect only once.
  const attempt = $derived({ body: { ...form.request, ...(note ? { note } : {}) }, key: newKey() });
  const problem = $derived(block ? form.problem || missingConfirmation([block], typed) : t().common.loading);
  const plain = $derived(form.when === 'now' && !form.partial);
  const words = $derived(wordsFor({ shape }));
  const give = $derived(t().unblock.giveTime);
  const word = $derived(timeToPay ? give : at === 'pending' && plain ? words.cancel : words.lift);
  const would = $derived(preview?.would.block);
  const reblock = $derived((done?.blocks[0] ?? would)?.reblock);

  const dryRun = (request: UnblockRequest, signal: AbortSignal) =>
    send<Preview>('POST', path('blocks', id, 'unblock'), request, { query: { dry_run: true }, signal });

  /** Reads the block. If it is on more than the subject, the dialog starts with the subject alone. */
  async function load(signal: AbortSignal) {
    const b = await get<Block>(path('blocks', id), undefined, { signal });
    const wholeName = b.target.account ?? b.target.list ?? b.target.prefix;
    if (subject && subject !== wholeName && wideKind(b.target) && mayPause(b)) {
      // Support may not shorten a VM's time to pay, so that refusal also shows that the VM is a part of the target.
      const isPart = await dryRun({ only: partOf(subject), duration: '1m' }, signal).then(
        ({ would }) => !!would.block || would.problem?.code === 'forbidden',
        (e: unknown) => e instanceof ApiError && e.code === 'forbidden',
      );
      form.partial = true;
      form.part = isPart ? subject : '';
      if (b.reason === 'unpaid') form.when = 'grace';
    }
    if (timeToPay) form.when = 'grace';
    block = b;
  }

  onMount(() => {
    const ctl = new AbortController();
    load(ctl.signal).catch((e: unknown) => (error = e));
    return () => ctl.abort();
  });

  $effect(() => {
    preview = null;
    if (!block || done || form.problem) return;
    const { request } = form;
    const ctl = new AbortController();
    error = null;
    pause(plain ? 0 : debounceMs, ctl.signal)
      .then(async () => (preview = await dryRun(request, ctl.signal)))
      .catch((e: unknown) => ctl.signal.aborted || (error = e));
    return () => ctl.abort();
  });

  /** The VM or the addresses that the answer names as freed. A VM with several addresses keeps the name that was typed. */
  function freedPart({ unblock, exceptions }: Block): Written['subject'] {
    const [target, ...more] = unblock?.only ?? [];
    if (!target) return undefined;
    if (more.length) return { target: partOf(form.part.trim()) };
    return { target, vm_name: exceptions?.find((e) => target.vm && e.target.vm === target.vm)?.vm_name ?? '' };
  }

  async function unblock() {
    busy = true;
    error = null;
    began = performance.now();
    const { body, key } = attempt;
    try {
      const answer = await send<Block>('POST', path('blocks', id, 'unblock'), body, { key });
      done = { blocks: [answer], subject: freedPart(answer) };
      fleet.rev.blocks++;
      undo = offerBlock(done);
    } catch (e) {
      error = e;
    }
    busy = false;
  }
</script>

<Dialog title={timeToPay ? give : words.liftTitle} {onclose}>
  <div class="stack">
    {#if block}
      <p data-lift-target><strong><TargetName target={block.target} name={block.vm_name} label={block.target_label} gone={block.target_gone} /></strong></p>
      {#if wordingOf(block) === 'filter'}<p data-lift-filter><span class="mono">{block.id}</span>: <Name text={effectOf(block)} max={400} /></p>{/if}
    {/if}
    {#if done}
      <Outcome {...done} {began} />
    {:else if block}
      <BlockedAttempts blocks={[id]} />
      <UnblockChoices {block} {form} asksWhen={!timeToPay} />
      <NoteField bind:value={note} />
      <h3>{t().unblock.preview}</h3>
      {#if plain}<p>{block.since ? words.liftAsk(reasonOf(reason)) : words.cancelAsk}</p>{/if}
      {#if would}
        <UnblockPreview block={would} impact={wideKind(block.target) && !form.partial ? preview?.impact : undefined} {onclose} />
      {/if}
      {#if block.target.all_vms}<ConfirmAllVMs blocks={[block]} bind:typed />{/if}
      {#if preview?.would.problem}<p class="notice bad" role="alert"><Said text={refusal(preview.would.problem)} max={300} /></p>{/if}
    {/if}
    {#if reblock}
      {@const canGrant = !done && mayPause({ reason })}
      <div class="notice warn" data-reblock={reblock.by}>
        <Icon name="warn" />
        <div class="grow stack">
          <p>
            {(reblock.by === 'sync' ? liftTexts().reblock : words.returns)(who(reblock.actor))}
            {#if canGrant && reblock.max_grace}{liftTexts().maxGrace(reblock.max_grace)}{/if}
          </p>
          {#if canGrant}<p><button type="button" class="btn small" onclick={() => (form.when = 'grace')}>{reason === 'unpaid' ? give : liftTexts().grant}</button></p>{/if}
        </div>
      </div>
    {/if}
    {#if error}<Problem {error} />{/if}
  </div>
  {#snippet footer()}
    {#if undo}<Undo of={undo} done={onclose} />{/if}
    <button type="button" class="btn" onclick={onclose}>{t().common.close}</button>
    {#if !done}
      <Do look="main" scope={fleet.unblockScope(block ?? { reason })} {busy} why={problem} onclick={unblock}>
        <Icon name={timeToPay ? 'clock' : 'unlock'} />{word}
      </Do>
    {/if}
  {/snippet}
</Dialog>
