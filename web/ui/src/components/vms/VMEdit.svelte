<script lang="ts">
  // Declares a VM's name, owner and addresses.
  import { untrack } from 'svelte';
  import OwnerChange from '../../features/owners/OwnerChange.svelte';
  import { path, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { TypedTime } from '../../lib/typedTime.svelte';
  import type { VM } from '../../lib/types';
  import { consequences } from '../../texts/consequences';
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
  const asked = $derived(shown?.owner === owner ? shown : null);
  async function put<T>(dryRun: boolean) {
    const declared = {
      name,
      addresses: addresses.split(/[\s,]+/).filter(Boolean),
      do_not_block_until: (await until.resolve()) || undefined,
      source_guard: source === original.source_guard ? undefined : source,
      same_customer: same || undefined,
    };
    const options = { revision: original.revision, query: { dry_run: dryRun || undefined } };
    return send<T>('PUT', path('vms', original.id), { owner, ...(billing ? {} : declared) }, options);
  }
  /** Returns whether there is something to ask. */
  async function preview() {
    const typed = owner;
    const would = (await put<{ would: { vm?: VM } }>(true)).would.vm;
    if (would?.warning) shown = { owner: typed, would };
    return !!would?.warning;
  }
  function choose(sameCustomer: boolean) {
    same = sameCustomer;
    void attempt(preview);
  }
  async function save() {
    if (!asked) same = false;
    if (asked || owner === original.owner || !(await preview())) ondone(await put<VM>(false));
  }
  async function attempt(action: () => Promise<unknown>) {
    busy = true;
    error = null;
    try {
      await action();
    } catch (e) {
      error = e;
    }
    busy = false;
  }
</script>

<Dialog title={t().vms.editTitle} {onclose}>
  <div class="stack">
    {#if !billing}<div class="field"><label for="vm-name">{t().vms.columns.name}</label><input id="vm-name" type="text" maxlength="255" disabled={nameIsReported} bind:value={name} /><span class="hint">{nameIsReported ? consequences().reportedName : consequences().declaredName}</span></div>{/if}
    <div class="field"><label for="vm-owner">{t().vms.owner}</label><input id="vm-owner" type="text" maxlength="255" bind:value={owner} />{#if original.node}<span class="hint">{consequences().reportedOwner}</span>{/if}</div>
    {#if asked}<OwnerChange would={asked.would} {same} onchoose={choose} />{/if}
    {#if !billing}<div class="field"><label for="vm-addr">{t().vms.declared}</label><textarea id="vm-addr" class="mono" rows="4" bind:value={addresses}></textarea><span class="hint">{t().vms.declaredHint}</span></div>{/if}
    {#if fleet.sees('admin') && original.do_not_block_until}<TimeField id="vm-until" label={t().vms.doNotBlock} time={until} hint={t().vms.doNotBlockHint} />{/if}
    {#if fleet.sees('admin')}
      <div class="field"><label for="vm-source">{t().source.title}</label><select id="vm-source" bind:value={source}>{#each ['inherit', 'on', 'report', 'off'] as const as c (c)}<option value={c}>{t().source.choices[c]}</option>{/each}</select><span class="hint">{t().source.hint}</span></div>
    {/if}
    {#if error}<Problem {error} />{/if}
  </div>
  {#snippet footer()}
    <button type="button" class="btn" onclick={onclose}>{t().common.cancel}</button>
    <Do look="main" scope={fleet.blockScope} {busy} why={original.name && !name.trim() ? consequences().keepsName : ''} onclick={() => attempt(save)}>{t().common.save}</Do>
  {/snippet}
</Dialog>

<style>
  input:disabled { color: var(--muted); background: none; border-style: dashed; }
</style>
