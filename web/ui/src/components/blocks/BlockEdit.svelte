<script lang="ts">
  // Changes the times and the notes of a block. It shows the effect before the change, and then which kernels have it.
  import { untrack } from 'svelte';
  import { ApiError, newKey, path, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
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
  import Problem from '../common/Problem.svelte';
  import ReceiptList from './ReceiptList.svelte';
  import Said from '../common/Said.svelte';
  import TimeField from '../forms/TimeField.svelte';
  import Undo from '../forms/Undo.svelte';
  let { block, onclose, ondone }: { block: Block; onclose: () => void; ondone: (b: Block) => void } = $props();
  const original = untrack(() => block);
  const starts = new TypedTime({ at: original.starts_at });
  const ends = new TypedTime({ at: original.ends_at });
  let note = $state(original.note);
  let publicNote = $state(original.public_note ?? '');
  let error = $state.raw<unknown>(null);
  let busy = $state(false);
  const patch = $derived.by(() => {
    const p: BlockPatch = {};
    if (original.state === 'pending' && starts.at !== (original.starts_at ?? '')) p.starts_at = starts.at || null;
    if (ends.at !== (original.ends_at ?? '')) p.ends_at = ends.at || null;
    if (note !== original.note) p.note = note || null;
    if (publicNote !== (original.public_note ?? '')) p.public_note = publicNote || null;
    return p;
  });
  // A text that is no time must not be saved as "at once" or "until unblocked".
  const unreadable = $derived(starts.problem || ends.problem);
  const changed = $derived(Object.keys(patch).length > 0 && !unreadable);
  const how = { revision: original.revision, contentType: 'application/merge-patch+json' };

  // An earlier end is another way to lift a block.
  const endsEarlier = $derived(!!patch.ends_at && (!original.ends_at || Date.parse(patch.ends_at) < Date.parse(original.ends_at)));
  const freesAll = $derived(!!original.target.all_vms && endsEarlier);
  let typed = $state('');
  const unconfirmed = $derived(freesAll ? missingConfirmation([original], typed) : '');
  const why = $derived(unreadable || unconfirmed || (changed ? '' : t().blocks.nothingChanged));
  let undo = $state.raw<Toast | null>(null);
  async function restoreEnd({ id, revision }: Block) {
    await send('PATCH', path('blocks', id), { ends_at: original.ends_at ?? null }, { ...how, revision });
    ui.say(t().undo.blocked(1));
  }

  let done = $state.raw<Block | null>(null);
  let preview = $state.raw<Preview | null>(null);
  $effect(() => {
    const body = patch;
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
  let key = newKey(); // a second try has the same key, so that it takes effect only once
  async function save() {
    busy = true;
    error = null;
    began = performance.now();
    try {
      const b = await send<Block>('PATCH', path('blocks', original.id), patch, { ...how, key });
      ondone(b);
      undo = ui.say(t().blocks.saved, 'ok', freesAll ? () => restoreEnd(b) : undefined);
      if ('starts_at' in patch || 'ends_at' in patch) done = b;
      else onclose();
    } catch (e) {
      error = e;
      if (e instanceof ApiError && e.status >= 400 && e.status < 500) key = newKey();
    }
    busy = false;
  }
  const plus = (ms: number) => ends.problem || ends.set(new Date((ends.at ? Date.parse(ends.at) : Date.now()) + ms).toISOString());
</script>

<Dialog title={t().blocks.editTitle} {onclose}>
  <div class="stack">
    {#if done}<ReceiptList block={done} {began} />
    {:else}
    {#if original.state === 'pending'}<TimeField id="e-start" label={t().block.start} time={starts} hint={t().blocks.startHint} />{/if}
    <div class="field">
      <TimeField id="e-end" label={t().block.end} time={ends} hint={t().blocks.endHint} />
      <div class="row"><button type="button" class="btn small" onclick={() => plus(3_600_000)}>+1 {t().time.units[1]}</button><button type="button" class="btn small" onclick={() => plus(86_400_000)}>+1 {t().time.units[0]}</button><button type="button" class="btn small" onclick={() => plus(7 * 86_400_000)}>+7 {t().time.units[0]}</button><button type="button" class="btn small" onclick={() => ends.set('')}>{t().block.ends['']}</button></div>
    </div>
    <div class="field"><label for="e-note">{t().block.note}</label><textarea id="e-note" rows="3" maxlength="4096" bind:value={note}></textarea></div>
    <div class="field"><label for="e-public">{t().block.publicNote}</label><textarea id="e-public" rows="3" maxlength="4096" bind:value={publicNote} placeholder={t().block.publicNoteHint}></textarea></div>
    {#if freesAll}<ConfirmAllVMs blocks={[original]} bind:typed />{/if}
    {#if changed && preview}
      <div class="stack" aria-live="polite" data-preview="ready">
        {#if !original.target.all_vms}
          <strong class="small">{t().block.impact}</strong><Impact impact={preview.impact} target={original.target} />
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
