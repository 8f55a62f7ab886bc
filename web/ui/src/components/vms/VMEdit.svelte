<script lang="ts">
  // Declares a VM's name, owner and addresses.
  import { untrack } from 'svelte';
  import OwnerChange from '../../features/owners/OwnerChange.svelte';
  import SharedAddresses from '../../features/owners/SharedAddresses.svelte';
  import { ownerTexts } from '../../features/owners/texts';
  import { addressesIn } from '../../lib/addresses';
  import { offersForce, path, send } from '../../lib/api';
  import { changesOf, Edit } from '../../lib/edit';
  import { t } from '../../lib/i18n.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { TypedTime } from '../../lib/typedTime.svelte';
  import type { SharedAddress, VM } from '../../lib/types';
  import { consequences } from '../../texts/consequences';
  import { formTexts } from '../../texts/forms';
  import AccountField from '../forms/AccountField.svelte';
  import Dialog from '../forms/Dialog.svelte';
  import Do from '../forms/Do.svelte';
  import Problem from '../common/Problem.svelte';
  import TimeField from '../forms/TimeField.svelte';
  let { vm, onclose, ondone }: { vm: VM; onclose: () => void; ondone: (v: VM) => void } = $props();
  const original = untrack(() => vm);
  const nameIsReported = !!original.node && !!original.name; // the node's next report would undo a change
  let name = $state(original.name);
  let owner = $state(original.owner);
  let addresses = $state(original.declared.join('\n'));
  const until = new TypedTime({ at: original.do_not_block_until, through: true });
  let source = $state(original.source_guard);
  const billing = $derived(fleet.who?.scope === 'billing'); // the scope billing can only set the owner
  let error = $state.raw<unknown>(null);
  let busy = $state(false);
  /** The dry run that the user has been shown, and the owner for which it was made. */
  let shown = $state.raw<{ owner: string; would: VM } | null>(null);
  let same = $state(false);
  let confirming = $state(false);
  const mayConfirm = $derived(!!original.kept_blocks && owner === original.owner);
  const confirms = $derived(mayConfirm && confirming);
  const asked = $derived(shown?.owner === owner && (owner !== original.owner || confirms) ? shown : null);
  const form = $derived(JSON.stringify([owner, addresses]));
  /** The form for which the node has offered force. Other addresses may cut off other VMs, so they need a new decision. */
  let refused = $state('');
  let force = $state(false);
  const mayForce = $derived(refused === form);
  /** Other customers' addresses that the user has been warned of, and the form that had them. */
  let warned = $state.raw<{ form: string; shared: SharedAddress[] } | null>(null);
  const shared = $derived(warned?.form === form ? warned.shared : []);
  const edit = new Edit<VM>(path('vms', original.id), original);
  const changes = async () =>
    changesOf(original, { name, owner, declared: addressesIn(addresses), do_not_block_until: await until.resolve(), source_guard: source });
  async function put<T>(newest: VM, dryRun: boolean) {
    const changed = await changes();
    const v = { ...newest, ...changed };
    const declared = {
      name: v.name,
      addresses: v.declared,
      do_not_block_until: v.do_not_block_until || undefined,
      source_guard: changed.source_guard,
      same_customer: same || undefined,
      new_customer: (confirms && !same) || undefined,
    };
    const query = { dry_run: dryRun || undefined, force: (force && mayForce) || undefined };
    return send<T>('PUT', path('vms', original.id), { owner: v.owner, ...(billing ? {} : declared) }, { revision: dryRun ? 0 : newest.revision, query });
  }
  /** Returns whether there is something to ask. */
  async function preview() {
    const [typed, sent, wasAsked] = [owner, form, !!asked];
    const would = (await put<{ would: { vm?: VM } }>(await edit.read(), true)).would.vm;
    if (would?.warning) shown = { owner: typed, would };
    const isNews = !!would?.shared_addresses && warned?.form !== sent;
    warned = { form: sent, shared: would?.shared_addresses ?? [] };
    return isNews || (!!would?.warning && !wasAsked);
  }
  function choose(sameCustomer: boolean) {
    same = sameCustomer;
    void attempt(preview);
  }
  async function save() {
    if (!asked) same = false;
    const ownerIsSettled = asked || (owner === original.owner && !confirms);
    const addressesAreSettled = warned?.form === form || !(await changes()).declared;
    if ((ownerIsSettled && addressesAreSettled) || !(await preview())) ondone(await edit.save({ ...(await changes()), ...(confirms ? { owner } : {}) }, (newest) => put<VM>(newest, false)));
  }
  async function attempt(action: () => Promise<unknown>) {
    busy = true;
    error = null;
    try {
      await action();
    } catch (e) {
      error = e;
      if (offersForce(e) && !billing) {
        refused = form;
        force = false;
      }
    }
    busy = false;
  }
</script>

<Dialog title={t().vms.editTitle} {onclose}>
  <div class="stack">
    {#if !billing}<div class="field"><label for="vm-name">{t().vms.columns.name}</label><input id="vm-name" type="text" maxlength="255" disabled={nameIsReported} bind:value={name} /><span class="hint">{nameIsReported ? consequences().reportedName : consequences().declaredName}</span></div>{/if}
    <div class="field"><label for="vm-owner">{t().vms.owner}</label><AccountField id="vm-owner" bind:value={owner} />{#if original.node}<span class="hint">{consequences().reportedOwner}</span>{/if}</div>
    {#if mayConfirm}<label class="check"><input id="vm-confirm" type="checkbox" bind:checked={confirming} onchange={() => confirming && choose(false)} />{ownerTexts().settle(original.kept_blocks?.join(', ') ?? '')}</label>{/if}
    {#if asked}<OwnerChange would={asked.would} {same} changes={!confirms} onchoose={choose} />{/if}
    {#if !billing}<div class="field"><label for="vm-addr">{t().vms.declared}</label><textarea id="vm-addr" data-field="addresses" class="mono" rows="4" bind:value={addresses}></textarea><span class="hint">{t().vms.declaredHint}</span></div>{/if}
    {#if shared.length}<SharedAddresses {shared} />{/if}
    {#if fleet.sees('admin') && original.do_not_block_until}<TimeField id="vm-until" label={t().vms.doNotBlock} time={until} hint={t().vms.doNotBlockHint} />{/if}
    {#if fleet.sees('admin')}
      <div class="field"><label for="vm-source">{t().source.title}</label><select id="vm-source" bind:value={source}>{#each ['inherit', 'on', 'report', 'off'] as const as c (c)}<option value={c}>{t().source.choices[c]}</option>{/each}</select><span class="hint">{t().source.hint}</span></div>
    {/if}
    {#if error}<Problem {error} />{/if}
    {#if mayForce}<label class="check"><input id="vm-force" type="checkbox" bind:checked={force} />{formTexts().force}</label>{/if}
  </div>
  {#snippet footer()}
    <button type="button" class="btn" onclick={onclose}>{t().common.cancel}</button>
    <Do look="main" scope={fleet.blockScope} {busy} why={original.name && !name.trim() ? consequences().keepsName : ''} onclick={() => attempt(save)}>{shared.length ? ownerTexts().shared.save : t().common.save}</Do>
  {/snippet}
</Dialog>

<style>
  input:disabled { color: var(--muted); background: none; border-style: dashed; }
</style>
