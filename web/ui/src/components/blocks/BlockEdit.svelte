<script lang="ts">
  // Changes the times and the notes of a block. It shows the effect before the change, and then the outcome.
  import { untrack } from 'svelte';
  import { ApiError, get, newKey, path, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { Live } from '../../lib/live.svelte';
  import { isOver, readBlock } from '../../lib/outcome';
  import { wordsFor } from '../../lib/restriction';
  import { TypedTime } from '../../lib/typedTime.svelte';
  import type { Block, BlockPatch, Preview } from '../../lib/types';
  import { refusal } from '../../lib/said';
  import { ui, type Toast } from '../../lib/ui.svelte';
  import { missingConfirmation } from '../../lib/unblockForm.svelte';
  import { fleet } from '../../lib/state.svelte';
  import ConfirmAllVMs from '../unblock/ConfirmAllVMs.svelte';
  import Dialog from '../forms/Dialog.svelte';
  import Do from '../forms/Do.svelte';
  import Icon from '../common/Icon.svelte';
  import Impact from './Impact.svelte';
  import Outcome from './Outcome.svelte';
  import Problem from '../common/Problem.svelte';
  import Said from '../common/Said.svelte';
  import TargetName from './TargetName.svelte';
  import TimeField from '../forms/TimeField.svelte';
  import Undo from '../forms/Undo.svelte';
  let { block, onclose, ondone }: { block: Block; onclose: () => void; ondone: (b: Block) => void } = $props();
  const original = untrack(() => block);
  // The block may start while the form is open, or get an exception. Only a change of a field that is being saved is a conflict.
  const live = new Live((signal) => readBlock(original.id, signal), { since: () => fleet.rev.blocks });
  const current = $derived(live.value ?? original);
  /** The block whose values the user has agreed to replace. */
  let known = original;
  const starts = new TypedTime({ at: original.starts_at });
  const ends = new TypedTime({ at: original.ends_at });
  let note = $state(original.note);
  let publicNote = $state(original.public_note ?? '');
  let error = $state.raw<unknown>(null);
  let busy = $state(false);
  const pending = $derived(current.state === 'pending');
  /** A duration counts from a start that is still ahead, as for a new block, and otherwise from now. */
  const from = $derived(pending ? starts.at : '');
  const endsAt = $derived(from && ends.parsed?.seconds ? new Date(Date.parse(from) + 1000 * ends.parsed.seconds).toISOString() : ends.at);
  const patch = $derived.by(() => {
    const p: BlockPatch = {};
    if (pending && starts.at !== (original.starts_at ?? '')) p.starts_at = starts.at || null;
    if (endsAt !== (original.ends_at ?? '')) p.ends_at = endsAt || null;
    if (note !== original.note) p.note = note || null;
    if (publicNote !== (original.public_note ?? '')) p.public_note = publicNote || null;
    return p;
  });
  // A text that is no time must not be saved as "at once" or "until unblocked".
  const unreadable = $derived((pending && starts.problem) || ends.problem);
  const changed = $derived(Object.keys(patch).length > 0 && !unreadable);
  const contentType = 'application/merge-patch+json';

  // An earlier end is another way to lift a block.
  const endsEarlier = $derived(!!patch.ends_at && (!original.ends_at || Date.parse(patch.ends_at) < Date.parse(original.ends_at)));
  const freesAll = $derived(!!original.target.all_vms && endsEarlier);
  let typed = $state('');
  const unconfirmed = $derived(freesAll ? missingConfirmation([original], typed) : '');
  const why = $derived(unreadable || unconfirmed || (changed ? '' : t().blocks.nothingChanged));
  let undo = $state.raw<Toast | null>(null);
  async function restoreEnd({ id, revision }: Block) {
    const restored = await send<Block>('PATCH', path('blocks', id), { ends_at: original.ends_at ?? null }, { contentType, revision });
    ui.showOutcome({ blocks: [restored] });
  }

  let done = $state.raw<Block | null>(null);
  let preview = $state.raw<Preview | null>(null);
  $effect(() => {
    const body = patch;
    const how = { contentType, revision: current.revision };
    if (!changed || done) return;
    const ctl = new AbortController();
    const timer = setTimeout(async () => {
      try {
        preview = await send<Preview>('PATCH', path('blocks', original.id), body, { ...how, query: { dry_run: true }, signal: ctl.signal });
      } catch {
        if (!ctl.signal.aborted) preview = null; // saving shows the error
      }
    }, 200);
    return () => {
      clearTimeout(timer);
      ctl.abort();
    };
  });
  const refused = $derived(changed ? preview?.would.problem : undefined);

  let began = $state(0);
  /** A second try has the same key and revision, so that it takes effect only once. */
  let attempt: { key: string; revision: number } | null = null;

  /** Returns the block's newest revision, or 0 if a colleague has changed a field that the patch would overwrite. */
  async function revisionToPatch(): Promise<number> {
    const newest = (live.value = await get<Block>(path('blocks', original.id)));
    const fields = Object.keys(patch) as ('starts_at' | 'ends_at' | 'note' | 'public_note')[];
    const conflict = fields.some((field) => newest[field] !== known[field]);
    known = newest;
    return conflict ? 0 : newest.revision;
  }

  async function write() {
    attempt ??= { key: newKey(), revision: await revisionToPatch() };
    if (!attempt.revision || !changed) {
      error = changed ? t().blocks.changedMeanwhile : null;
      attempt = null;
      return;
    }
    const [movesTime, canUndo] = ['starts_at' in patch || 'ends_at' in patch, freesAll];
    began = performance.now();
    const b = await send<Block>('PATCH', path('blocks', original.id), patch, { contentType, ...attempt });
    ondone(b);
    undo = ui.showOutcome({ blocks: [b] }, canUndo && !isOver(b) ? () => restoreEnd(b) : undefined);
    if (movesTime) done = b;
    else onclose();
  }

  async function save() {
    busy = true;
    error = null;
    try {
      await write();
    } catch (e) {
      error = e;
      if (e instanceof ApiError && e.status >= 400 && e.status < 500) attempt = null;
    }
    busy = false;
  }
  const plus = (ms: number) => ends.problem || ends.set(new Date((endsAt || from ? Date.parse(endsAt || from) : Date.now()) + ms).toISOString());
</script>

<Dialog title={wordsFor(block).edit} {onclose}>
  <div class="stack">
    {#if done}<Outcome blocks={[done]} {began} />
    {:else}
    <p data-edit-target><strong><TargetName target={original.target} name={original.vm_name} label={original.target_label} /></strong></p>
    {#if pending}<TimeField id="e-start" label={t().block.start} time={starts} hint={t().blocks.startHint} />
    {:else if original.state === 'pending' && current.state === 'active'}<p class="notice" data-started>{t().blocks.startedMeanwhile}</p>{/if}
    <div class="field">
      <TimeField id="e-end" label={t().block.end} time={ends} hint={t().blocks.endHint} {from} />
      <div class="row"><button type="button" class="btn small" onclick={() => plus(3_600_000)}>+1 {t().time.units[1]}</button><button type="button" class="btn small" onclick={() => plus(86_400_000)}>+1 {t().time.units[0]}</button><button type="button" class="btn small" onclick={() => plus(7 * 86_400_000)}>+7 {t().time.units[0]}</button><button type="button" class="btn small" onclick={() => ends.set('')}>{t().block.ends['']}</button></div>
    </div>
    <div class="field"><label for="e-note">{t().block.note}</label><textarea id="e-note" rows="3" maxlength="4096" bind:value={note}></textarea></div>
    <div class="field"><label for="e-public">{t().block.publicNote}</label><textarea id="e-public" data-field="public_note" rows="3" maxlength="4096" bind:value={publicNote} placeholder={t().block.publicNoteHint}></textarea></div>
    {#if freesAll}<ConfirmAllVMs blocks={[original]} bind:typed />{/if}
    {#if changed && preview}
      <div class="stack" aria-live="polite" data-preview="ready">
        {#if !original.target.all_vms}
          <strong class="small">{t().block.impact}</strong><Impact impact={preview.impact} target={original.target} would={preview.would.block} />
        {/if}
        {#if refused}<p class="notice bad"><Icon name="warn" /><Said text={refusal(refused)} /></p>{/if}</div>
    {/if}
    {/if}
    {#if error}<Problem {error} />{/if}
  </div>
  {#snippet footer()}
    {#if undo}<Undo of={undo} done={onclose} />{/if}
    {#if done}<button type="button" class="btn main" onclick={onclose}>{t().common.close}</button>
    {:else}
      <button type="button" class="btn" onclick={onclose}>{t().common.cancel}</button>
      <Do look="main" scope={fleet.liftScope(original.reason)} {busy} {why} onclick={save}>{t().common.save}</Do>
    {/if}
  {/snippet}
</Dialog>
