<script lang="ts">
  // A button and its dialog that add an exemption.
  import Ask from '../../components/forms/Ask.svelte';
  import Do from '../../components/forms/Do.svelte';
  import NoteField from '../../components/forms/NoteField.svelte';
  import TargetPicker from '../../components/blocks/TargetPicker.svelte';
  import TimeField from '../../components/forms/TimeField.svelte';
  import { get, path, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { effectOf } from '../../lib/restriction';
  import { fleet } from '../../lib/state.svelte';
  import type { Block, Effect, Target } from '../../lib/types';
  import { ui } from '../../lib/ui.svelte';
  import CauseFields from './CauseFields.svelte';
  import { ExemptionForm } from './form.svelte';
  import GrantPreview from './GrantPreview.svelte';
  import { exemptionTexts } from './texts';
  import { endOf, write } from './write';
  interface Props {
    subject?: Target | undefined;
    /** A block on all VMs. It determines the cause, so the dialog does not ask for one. */
    block?: { id: string; effect: Effect; reason?: string };
    duration?: string;
    text?: string;
    look?: string;
    /** The button promises that the subject gets in. The dialog then refuses an exemption after which it stays cut off. */
    letsIn?: boolean;
  }
  let { subject, block, duration = '3d', text, look = '', letsIn = false }: Props = $props();
  const texts = $derived(exemptionTexts());
  // Of the blocks on all VMs, support can only open closed ports.
  const opensPorts = $derived(!!block?.effect.ports && !block.effect.from && block.reason !== 'legal');
  const scope = $derived(!block || opensPorts ? 'support' : 'operator');
  let form = $state.raw(new ExemptionForm());
  let asking = $state(false);
  /** The blocks that cut the subject off despite the exemption; null until the preview has been read. */
  let obstacles = $state.raw<string[] | null>(null);
  const refusal = $derived.by(() => {
    if (!letsIn) return '';
    if (!obstacles) return t().common.loading;
    return obstacles.length ? texts.staysOut(obstacles.join(', ')) : '';
  });
  // Derived, so that a retry sends the same request.
  const seconds = $derived(form.end.parsed?.seconds ?? Math.round((Date.parse(form.end.at) - Date.now()) / 1000));
  const problem = $derived((block && form.hasSubject ? form.end.problem : form.problem) || (seconds <= 0 ? t().typedTime.passed : ''));

  function open() {
    form = new ExemptionForm();
    form.subject = subject;
    if (!block) form.end.text = duration;
    asking = true;
  }

  async function save(key: string) {
    const { note, subject: { vm, account, prefix } = {} } = form;
    if (!block) return write('POST', path('exemptions'), { ...form.request, note }, { key });
    const list = block.effect.from?.list;
    if (list) return write('POST', path('exemptions'), { subject: form.subject, list, ...endOf(form.end), note }, { key });
    if (fleet.isSupport) {
      const { ports, direction } = block.effect;
      return write('POST', path('exemptions'), { subject: form.subject, ports, direction, ...endOf(form.end), note }, { key });
    }
    // Unlike /v1/exemptions, /v1/exceptions can exempt from a rate limit on all VMs.
    const body = { block: block.id, vm, account, remote: prefix, note, duration: form.end.at ? `${seconds}s` : undefined };
    await send('POST', path('exceptions'), body, { key });
    const blocks = [await get<Block>(path('blocks', block.id))];
    ui.showOutcome({ blocks, subject: { target: form.subject ?? {}, vm_name: fleet.vms.get(vm ?? '')?.name ?? '' } });
  }
</script>

<Do {look} {scope} onclick={open}>{text ?? texts.add}</Do>
{#if asking}
  <Ask title={texts.add} word={t().common.save} {scope} why={problem || refusal} run={save} onclose={() => (asking = false)}>
    <TargetPicker
      bind:target={form.subject}
      label={fleet.vms.get(subject?.vm ?? '')?.name}
      title={texts.subject}
      hint={texts.subjectHint}
    />
    {#if form.subject?.list}<p class="notice warn">{texts.needSubject}</p>
    {:else if form.subject && !form.subject.prefix}<p class="small muted">{texts.scope[form.subject.vm ? 'vm' : 'account']}</p>{/if}
    {#if block}<p>{texts.from}: <strong>{effectOf(block.effect)}</strong></p>{:else}<CauseFields {form} />{/if}
    <TimeField id="x-until" label={t().unblock.until} time={form.end} hint={block || form.kind !== 'reason' ? texts.endHint : ''} />
    <NoteField bind:value={form.note} />
    {#if !block && !problem}<GrantPreview request={form.request} {letsIn} bind:obstacles />{/if}
  </Ask>
{/if}
