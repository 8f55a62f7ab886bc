<script lang="ts">
  // Adds or changes a filter that keeps some senders away from a VM or an account, or opens ports only to them.
  import { untrack } from 'svelte';
  import TargetName from '../../components/blocks/TargetName.svelte';
  import Ask from '../../components/forms/Ask.svelte';
  import NoteField from '../../components/forms/NoteField.svelte';
  import Problem from '../../components/common/Problem.svelte';
  import TimeField from '../../components/forms/TimeField.svelte';
  import { addressesIn } from '../../lib/addresses';
  import { ApiError } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { Live } from '../../lib/live.svelte';
  import { fleet, readAllPages } from '../../lib/state.svelte';
  import { portText, visible } from '../../lib/text';
  import { TypedTime } from '../../lib/typedTime.svelte';
  import type { Block, Facts, List, Target } from '../../lib/types';
  import { addFilter, editFilter, type SendersField } from './block';
  import { filterTexts } from './texts';
  interface Props {
    /** Has to_vm or to_account. */
    target: Target | undefined;
    field: SendersField;
    /** A filter that has ended, and how long it has lasted. They fill the form. */
    earlier?: Block;
    length?: string;
    /** The earlier filter is still open, and is changed. */
    edits?: boolean;
    /** An address that fills the form of a new filter. */
    sender?: string;
    onclose: () => void;
  }
  let { target, field, earlier, length = '', edits = false, sender, onclose }: Props = $props();
  const first = untrack(() => ({ ...earlier, senders: sender ? { prefixes: [sender], list: '' } : earlier?.[field], length }));
  const texts = $derived(filterTexts());
  const keepsOut = $derived(field === 'from');
  const lists = new Live(() => readAllPages<List>('/v1/lists', {}), { since: () => fleet.rev.lists });
  const end = new TypedTime({ through: true, text: first.length || (fleet.isSupport ? '7d' : '') });
  let byList = $state(!!first.senders?.list);
  let addresses = $state(first.senders?.prefixes?.join('\n') ?? '');
  let list = $state(first.senders?.list ?? '');
  let ports = $state(first.ports?.map(portText).join(', ') ?? '');
  let newOnly = $state(!!first.new_only);
  let note = $state(first.note ?? '');
  const words = (text: string) => text.split(/[\s,;]+/).filter(Boolean);
  const hasPorts = $derived(words(ports).length > 0);
  /** Whom the last try would have shut out. Insisting holds only for the senders and ports of that try. */
  let shutsOut = $state.raw<{ facts: Facts; form: string } | null>(null);
  let insists = $state(false);
  const form = $derived(JSON.stringify([byList ? list : addresses, ports]));
  const refused = $derived(shutsOut?.form === form ? shutsOut.facts : undefined);
  const admin = $derived(fleet.sees('admin'));

  async function save(key: string) {
    try {
      await write(key);
    } catch (e) {
      if (e instanceof ApiError && e.problem?.facts?.filter) [shutsOut, insists] = [{ facts: e.problem.facts, form }, false];
      throw e;
    }
  }

  function write(key: string) {
    const senders = byList ? { list } : { prefixes: addressesIn(addresses) };
    const override = refused && insists ? (admin ? { force: true } : { confirm_within: '10m' }) : {};
    if (edits && earlier) return editFilter(earlier, { [field]: senders, ports: words(ports), ...override }, key);
    const terms = hasPorts ? { kind: 'ports', ports: words(ports) } : { kind: 'drop', new_only: newOnly };
    const ends = end.duration ? { duration: end.duration } : { ends_at: end.at || undefined };
    const about = { reason: first.reason, public_note: first.public_note, note };
    return addFilter({ target, [field]: senders, ...terms, ...ends, ...about, ...override }, key);
  }
</script>

<Ask title={edits ? texts.edit : texts.actions[field]} word={t().common.save} scope="support" why={end.problem} run={save} {onclose}>
  {#if earlier}<p><TargetName target={earlier.target} name={earlier.vm_name} label={earlier.target_label} /></p>{/if}
  <p>{edits ? texts.editAbout : texts.about[target?.to_vm ? 'vm' : 'account']}</p>
  {#if !fleet.isSupport && (byList || lists.value?.length)}
    <fieldset class="field">
      <legend class="label">{texts.senders}</legend>
      <div class="seg">
        <label><input type="radio" name="senders" value={false} bind:group={byList} /><span>{texts.addresses}</span></label>
        <label><input type="radio" name="senders" value={true} bind:group={byList} /><span>{texts.list}</span></label>
      </div>
    </fieldset>
  {/if}
  <div class="field">
    {#if byList}
      <label for="filter-list">{texts.list}</label>
      <select id="filter-list" required bind:value={list}>
        <option value="" disabled>{texts.choose}</option>
        {#each lists.value ?? [] as { name } (name)}<option value={name}>{visible(name)}</option>{/each}
      </select>
    {:else}
      <label for="filter-addresses">{texts.addresses}</label>
      <textarea
        id="filter-addresses"
        class="mono"
        rows={Math.min(Math.max(first.senders?.prefixes?.length ?? 0, 3), 8)}
        required
        spellcheck="false"
        bind:value={addresses}
      ></textarea>
      <span class="hint">{fleet.isSupport ? texts.supportAddressesHint : texts.addressesHint}</span>
    {/if}
    {#if !keepsOut}<span class="hint">{texts.bothFamilies}</span>{/if}
  </div>
  <div class="field">
    <label for="filter-ports">{keepsOut ? texts.onlyPorts : t().block.ports}</label>
    <input id="filter-ports" type="text" required={!keepsOut} autocomplete="off" spellcheck="false" bind:value={ports} />
    <span class="hint">{texts.portsHint} {keepsOut ? texts.allPortsHint : ''}</span>
  </div>
  {#if keepsOut && !hasPorts && !edits}
    <label class="check"><input id="filter-new-only" type="checkbox" bind:checked={newOnly} />{t().block.newOnly}</label>
  {/if}
  {#if !edits}
    <TimeField id="filter-until" label={t().unblock.until} time={end} hint={fleet.isSupport ? texts.supportEndHint : texts.endHint} />
    <NoteField bind:value={note} />
  {/if}
  {#if refused?.command}<p data-keep-both>{texts.keepBoth} <code class="command">{refused.command}</code></p>{/if}
  {#if refused && !fleet.isSupport && (admin || !edits)}
    <label class="check"><input id="filter-insist" type="checkbox" bind:checked={insists} />{admin ? texts.force : texts.tryFirst}</label>
  {/if}
  {#if lists.error}<Problem error={lists.error} again={() => lists.soon()} />{/if}
</Ask>

<style>
  .command {
    overflow-wrap: anywhere;
  }
</style>
