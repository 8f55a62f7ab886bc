<script lang="ts">
  // The dialog for new blocks. It shows the effect of a block in advance, and after that where it is in force.
  import { fitted } from '../../lib/recipes';
  import { untrack } from 'svelte';
  import { Again } from '../../lib/again';
  import { ApiError, get, newKey, path, send } from '../../lib/api';
  import { emptyForm, requestOf, summaryOf, timesOf, type BlockForm } from '../../lib/blockForm';
  import { bulk } from '../../lib/bulk';
  import type { Choice, Pasted } from '../../lib/choices';
  import { clock } from '../../lib/clock.svelte';
  import { t } from '../../lib/i18n.svelte';
  import { later } from '../../lib/later';
  import { onChange } from '../../lib/live.svelte';
  import { markOf, wordsFor } from '../../lib/restriction';
  import { href } from '../../lib/router.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { needsAdmin, plain, refusal, warningOf } from '../../lib/said';
  import { TypedTime } from '../../lib/typedTime.svelte';
  import type { Block, BlockRequest, BulkResult, Preview, Target } from '../../lib/types';
  import type { Toast } from '../../lib/ui.svelte';
  import { offerUnblock } from '../../lib/undo';
  import BlockDetails from './BlockDetails.svelte';
  import BlockTimes from './BlockTimes.svelte';
  import Choices from './Choices.svelte';
  import ConfirmBar from '../blocks/ConfirmBar.svelte';
  import Dialog from '../forms/Dialog.svelte';
  import Do from '../forms/Do.svelte';
  import Icon from '../common/Icon.svelte';
  import Impact from '../blocks/Impact.svelte';
  import Later from '../common/Later.svelte';
  import Lift from '../unblock/Lift.svelte';
  import OpenAddresses from './OpenAddresses.svelte';
  import Outcome from '../blocks/Outcome.svelte';
  import Problem from '../common/Problem.svelte';
  import Recipes from './Recipes.svelte';
  import Said from '../common/Said.svelte';
  import SeveralDone from './SeveralDone.svelte';
  import SeveralImpact from './SeveralImpact.svelte';
  import TargetPicker from '../blocks/TargetPicker.svelte';
  import Undo from '../forms/Undo.svelte';
  import Warnings from './Warnings.svelte';
  let { target, label, fill, several, onclose }:
    { target?: Target | undefined; label?: string | undefined; fill?: Partial<BlockForm> | undefined; several?: Pasted | undefined; onclose: () => void } = $props();

  const billing = $derived(fleet.who?.scope === 'billing');
  let f = $state<BlockForm>(untrack(() => ({ ...emptyForm(target, fleet.who?.scope === 'billing' ? 'unpaid' : 'abuse'), ...fill })));
  /** The targets, if several are blocked together. null: there is only one, which the form has. */
  let pasted = $state.raw<Pasted | null>(untrack(() => several ?? null));
  let preview = $state.raw<Preview | null>(null);
  let trial = $state.raw<BulkResult[]>([]);
  /** The targets of trial. The user may have chosen others since. */
  let tried = $state.raw<Target[]>([]);
  let previewError = $state.raw<unknown>(null);
  let looking = $state(false);
  let busy = $state(false);
  let error = $state.raw<unknown>(null);
  let done = $state.raw<Block | null>(null);
  let results = $state.raw<{ sent: Choice[]; of: BulkResult[] } | null>(null);
  let undo = $state.raw<Toast | null>(null);
  /** The warning in the answer to the request. It is kept here, because the block is read again later, without it. */
  let warning = $state('');
  let touched = $state.raw<string[]>([]);
  let began = $state(0);
  /** Log index at which the block was set. The page shows how long the receipts took for this index, and not for later changes. */
  let first = $state(0);
  let key = '';
  let keyOf = '';

  const isList = $derived(!!f.target?.list);
  $effect(() => {
    if (isList) f.kind = 'drop';
  });
  const chosen = $derived(pasted?.choices.filter((c) => c.on) ?? []);
  /** No VM has the target's addresses, as the last preview says. */
  let stranger = $state(false);
  $effect(() => {
    const now = pasted
      ? chosen.length > 0 && chosen.every((c) => c.outside)
      : isList || (!!f.target?.prefix && (preview?.impact ? preview.impact.count_vms === 0 : untrack(() => stranger)));
    untrack(() => {
      if (now !== stranger) f = { ...f, ...fitted(f, now) };
      stranger = now;
    });
  });
  const typed = { start: new TypedTime(), end: new TypedTime() };
  const times = $derived(timesOf(typed.start, typed.end));
  /** A start that has passed, perhaps while the user was logged out, blocks at once. The button must say so. */
  const planned = $derived(typed.start.at ? Date.parse(typed.start.at) > clock.now : !!typed.start.problem);
  const req = $derived(requestOf(f, times));
  const all = $derived<(BlockRequest | null)[]>(pasted ? chosen.map((c) => requestOf({ ...f, target: c.target }, times)) : [req]);
  const complete = $derived(all.length > 0 && all.every((r) => r !== null));
  const text = $derived(complete ? JSON.stringify(all) : '');

  // While a node has a problem, the preview is read again, because only then does it name the VMs that the block may not cut off.
  const doubt = $derived(fleet.nodes.every((n) => n.healthy) ? 0 : fleet.rev.standing);
  $effect(() => {
    void doubt;
    const asked = text;
    if (!asked || done || results) {
      preview = null;
      trial = [];
      previewError = null;
      return;
    }
    const ctl = new AbortController();
    looking = true;
    const timer = setTimeout(async () => {
      try {
        const requests = JSON.parse(asked) as BlockRequest[];
        if (pasted) trial = await bulk(requests.map((add) => ({ add })), { dryRun: true, signal: ctl.signal });
        else preview = await send<Preview>('POST', '/v1/blocks', requests[0], { query: { dry_run: true }, signal: ctl.signal });
        tried = requests.map((r) => r.target);
        previewError = null;
      } catch (e) {
        if (ctl.signal.aborted) return;
        preview = null;
        trial = [];
        previewError = e;
      }
      looking = false;
    }, 200);
    return () => {
      clearTimeout(timer);
      ctl.abort();
    };
  });

  // The block is read again after each change, because somebody may lift, confirm or change it, or it may end.
  const again = new Again(async () => {
    try {
      if (done) done = await get<Block>(path('blocks', done.id));
    } catch {
      // The last answer stays on the page, and the next change reads the block again.
    }
  });
  onChange(() => fleet.rev.blocks, () => done && again.soon());
  $effect(() => () => again.stop());
  const open = $derived(done?.state === 'active' || done?.state === 'pending');

  const refused = $derived(pasted ? undefined : preview?.would.problem);
  /** What would happen to each of several targets, and why some can't be blocked, by their place in the list. */
  const trials = $derived.by(() => {
    const places = new Map(pasted?.choices.map((c, i) => [JSON.stringify(c.target), i]));
    return new Map(trial.map((r) => [places.get(JSON.stringify(tried[r.index])) ?? -1, r] as const).filter(([i]) => pasted?.choices[i]?.on));
  });
  const refusals = $derived(new Map([...trials].flatMap(([i, r]): [number, string][] => (r.problem ? [[i, plain(refusal(r.problem))]] : []))));
  const warned = $derived([...trials.values()].filter((r) => r.block && (r.block.warning || r.block.not_cut_off?.length || r.impact?.changed_hands?.length)).length);
  // Whether to show the fields for a confirmation period and for force. Once one of them is set, the block is no longer refused, but both
  // fields stay, so that the user can change them.
  const overridable = $derived([refused, ...trial.map((r) => r.problem)].some((p) => p?.code === 'too_many' && !needsAdmin(p)));
  const wide = $derived(overridable || f.confirmWithin !== '' || f.force);
  const missing = $derived(typed.start.problem || typed.end.problem || t().block.incomplete);
  const blocked = $derived(!complete ? missing : refused ? plain(refusal(refused)) : '');

  const whileHeld = $derived(f.whileHeld ?? (pasted ? [...trials.values()] : [preview?.would]).some((r) => r?.block?.holder ?? r?.block?.ends_on_resale));
  const offersWhileHeld = $derived(pasted ? [...trials.values()].some((r) => r.impact?.holder) : !!preview?.impact?.holder);
  /** Adds while_held, if it was chosen, for the addresses that one customer has. It asks the node if the preview is not ready. */
  async function withHolders(requests: BlockRequest[]): Promise<BlockRequest[]> {
    if (!f.whileHeld || !requests.some((r) => r.target.prefix)) return requests;
    const previewed = pasted ? trial : [{ index: 0, impact: preview?.impact }];
    const answers = looking || previewError ? await bulk(requests.map((add) => ({ add })), { dryRun: true }) : previewed;
    const held = new Set(answers.filter((r) => r.impact?.holder).map((r) => r.index));
    return requests.map((r, i) => (held.has(i) ? { ...r, while_held: true } : r));
  }

  async function block() {
    if (!complete || busy) return;
    busy = true;
    error = null;
    const sent = pasted ? chosen : null;
    try {
      const requests = await withHolders(all as BlockRequest[]);
      if (keyOf !== JSON.stringify(requests)) {
        key = newKey();
        keyOf = JSON.stringify(requests);
      }
      began = performance.now();
      if (sent) await blockSeveral(sent, requests);
      else await blockOne(requests[0]!);
    } catch (e) {
      error = e;
      if (e instanceof ApiError && e.status >= 400 && e.status < 500) keyOf = '';
    }
    busy = false;
  }
  async function blockOne(req: BlockRequest) {
    const vms = preview?.impact?.vms ?? [];
    const made = await send<Block>('POST', '/v1/blocks', req, { key });
    warning = warningOf(made);
    touched = vms;
    done = made;
    first = made.index;
    undo = offerUnblock([made]);
  }
  async function blockSeveral(sent: Choice[], requests: BlockRequest[]) {
    const of = await bulk(requests.map((add) => ({ add })), { key });
    const made = of.flatMap((r) => (r.block ? [r.block] : []));
    results = { sent, of };
    if (made.length) undo = offerUnblock(made);
  }
  function submit(e: SubmitEvent) {
    e.preventDefault();
    if (!blocked) void block();
  }
</script>

{#snippet warn(text: string | undefined)}
  {#if text}<p class="notice warn" data-warning><Icon name="warn" /><strong><Said text={text} max={600} /></strong></p>{/if}
{/snippet}

<Dialog title={done ? wordsFor(done).added : t().block.title} wide={!done && !results} {onclose}>
  {#if results}<SeveralDone sent={results.sent} results={results.of} {began} />
  {:else if done}
    <div class="stack">
      {#if open}{@render warn(warning)}{/if}
      <Outcome blocks={[done]} began={done.index === first ? began : 0} />
      {#if open && done.target.prefix}<OpenAddresses address={done.target.prefix} vms={touched} />{/if}
      {#if done.confirm_by}<ConfirmBar block={done} onchange={(b) => (done = b)} />{/if}
      <p><a href={href('blacklist', done.id)} onclick={onclose}>{t().block.show}</a></p>
    </div>
  {:else}
    <form class="form" id="block-form" onsubmit={submit}>
      <div class="left stack">
        {#if pasted}<Choices bind:pasted trial={trials} refused={refusals} onclear={() => (pasted = null)} />
        {:else}<TargetPicker bind:target={f.target} {label} onseveral={(p) => (pasted = p)} />{/if}
        <div class="stack told" aria-live="polite">
          {#if pasted}{#if warned}<p class="notice warn" data-warned={warned}><Icon name="warn" /><strong>{t().block.severalWarned(warned)}</strong></p>{/if}
          {:else}<Warnings block={preview?.would.block} impact={preview?.impact} target={f.target} />{/if}
        </div>
        {#if isList}
          <div class="field">
            <label class="check"><input id="b-new-only" type="checkbox" bind:checked={f.newOnly} />{t().block.newOnly}</label>
            <span class="hint">{t().block.newOnlyHint}</span>
          </div>
        {/if}
        <Recipes bind:form={f} {billing} {stranger} />
        <BlockTimes bind:form={f} times={typed} />
        {#if offersWhileHeld}<label class="check"><input id="b-while-held" type="checkbox" bind:checked={() => whileHeld, (on) => (f.whileHeld = on)} />{t().block.whileHeld}</label>{/if}
        <details>
          <summary><span class="label">{t().block.details}</span> <span class="small muted" data-summary>{summaryOf(f)}</span></summary>
          <div class="stack more"><BlockDetails bind:form={f} {billing} list={isList} /></div>
        </details>
        <div class="field"><label for="b-note">{t().block.note}</label><textarea id="b-note" rows="2" maxlength="4096" bind:value={f.note} placeholder={t().block.noteHint}></textarea></div>
        <div class="field"><label for="b-public">{t().block.publicNote}</label><textarea id="b-public" data-field="public_note" rows="2" maxlength="4096" bind:value={f.publicNote} placeholder={t().block.publicNoteHint}></textarea></div>
      </div>
      <div class="side stack" aria-live="polite" data-preview={looking ? 'busy' : preview || trial.length ? 'ready' : previewError ? 'error' : 'none'}>
        <h3>{t().block.impact}</h3>
        {#if previewError}<Problem error={previewError} />
        {:else if pasted}
          {#if trial.length}<SeveralImpact {trial} />{:else}<p class="muted">{complete ? t().common.loading : missing}</p>{/if}
          {#if refusals.size}<p class="notice bad"><Icon name="warn" /><strong>{t().block.severalNot(refusals.size)}</strong></p>{/if}
        {:else if !f.target}<p class="muted">{t().block.impactEmpty}</p>
        {:else if preview}
          <Impact impact={preview.impact} target={f.target} would={preview.would.block} />
          {#if refused}<div class="notice bad" data-refused={refused.code}><Icon name="warn" /><div class="grow"><strong><Said text={refusal(refused)} /></strong> {needsAdmin(refused) ? t().block.askAdmin : (t().errors.codes[refused.code]?.todo ?? '')}</div></div>{/if}
        {:else}<p class="muted">{!req ? missing : t().common.loading}</p>{/if}
        {#if fleet.sees('operator') && (preview?.impact || trial.length)}<Later load={later.audience} targets={pasted ? trial.flatMap((r) => (r.block ? [r.block.target] : [])) : tried} form={f} onchoose={(choice: BlockForm['mailCustomer']) => (f.mailCustomer = choice)} />{/if}
        {#if wide}
          <div class="field" id="wide">
            <label for="b-confirm">{t().block.confirmWithin}</label>
            <select id="b-confirm" data-field="confirm_within" bind:value={f.confirmWithin}><option value="">{t().block.noNet}</option><option value="30s">30 {t().time.units[3]}</option><option value="2m">2 {t().time.units[2]}</option><option value="10m">10 {t().time.units[2]}</option><option value="1h">1 {t().time.units[1]}</option></select>
            <span class="hint">{t().block.confirmHint}</span>
          </div>
          {#if fleet.sees('admin')}<label class="check"><input type="checkbox" name="force" bind:checked={f.force} />{t().block.force}</label>{/if}
        {/if}
        {#if error}<Problem {error} />{/if}
      </div>
    </form>
  {/if}
  {#snippet footer()}
    {#if done || results}
      {#if undo}<Undo of={undo} done={onclose} />{/if}
      {#if done && open}<Lift id={done.id} shape={done.shape} reason={done.reason} state={done.state} />{/if}
      <button type="button" class="btn main" onclick={onclose}>{t().common.close}</button>
    {:else}
      <span class="small muted grow">{#if preview?.impact}<strong>{preview.impact.count_vms} {t().impact.vms(preview.impact.count_vms)}{preview.impact.addresses > 0 ? `, ${preview.impact.addresses} ${t().impact.addresses(preview.impact.addresses)}` : ''}</strong>{' '}{/if}{planned ? t().block.later : ''}</span>
      <button type="button" class="btn" onclick={onclose}>{t().common.cancel}</button>
      <Do look="main" scope={billing ? 'billing' : 'operator'} why={blocked} {busy} onclick={() => void block()}><Icon name={markOf(preview?.would.block).icon} />{busy ? t().block.busy : pasted ? (planned ? t().block.planSeveral : t().block.goSeveral)(chosen.length) : planned ? t().block.schedule : wordsFor(preview?.would.block).add}</Do>
    {/if}
  {/snippet}
</Dialog>

<style>
  .told:not(:has(*)) { display: none; }
  .form { display: grid; grid-template-columns: minmax(0, 1.350fr) minmax(0, 1fr); gap: 22px; }
  .side { padding-left: 22px; border-left: 1px solid var(--line); align-self: start; position: sticky; top: 0; }
  summary { cursor: pointer; padding: 4px 0; }
  summary .label { font-size: .86rem; font-weight: 600; color: var(--muted); }
  .more { padding-top: 10px; }
  @media (max-width: 760px) { .form { grid-template-columns: minmax(0, 1fr); } .side { padding: 14px 0 0; border: 0; border-top: 1px solid var(--line); position: static; } }
</style>
