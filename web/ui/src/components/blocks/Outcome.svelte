<script lang="ts">
  // The outcome of every write of a block or an exemption: the server's verdict on the resulting state. It is kept up to date.
  import BlockLinks from '../../features/exemptions/BlockLinks.svelte';
  import { t } from '../../lib/i18n.svelte';
  import { Live } from '../../lib/live.svelte';
  import { blockText, countsText, isOver, lastOf, lateNodes, readBlock, readVerdict, type Written } from '../../lib/outcome';
  import { ReceiptWatch } from '../../lib/receipts.svelte';
  import { effectOf } from '../../lib/restriction';
  import { href } from '../../lib/router.svelte';
  import { whyOf } from '../../lib/said';
  import { fleet } from '../../lib/state.svelte';
  import { nameOf, visible } from '../../lib/text';
  import { span } from '../../lib/time';
  import type { NotCutOff as LateVM } from '../../lib/types';
  import { explainError } from '../../lib/ui.svelte';
  import { causeText, endText, headlineOf } from '../../lib/verdict';
  import Icon from '../common/Icon.svelte';
  import Unbroken from '../common/Unbroken.svelte';
  import StillBlocked from '../unblock/StillBlocked.svelte';
  import NotCutOff from './NotCutOff.svelte';
  import Outlasted from './Outlasted.svelte';
  import ReceiptList from './ReceiptList.svelte';
  import TargetName from './TargetName.svelte';
  interface Props extends Written {
    /** performance.now() of the click. Without it, no times are shown. */
    began?: number;
    /** Leaves out the list of nodes. */
    brief?: boolean;
  }
  let { blocks, subject: given, remaining = [], began = 0, brief = false }: Props = $props();
  const maxCauses = 3;
  const last = $derived(lastOf(blocks));
  const single = $derived(blocks.length === 1);
  const subject = $derived(given ?? (single ? last : undefined));
  const key = $derived(JSON.stringify([last?.id, last?.revision, subject?.target]));

  async function read(signal: AbortSignal) {
    const asked = key;
    const [block, verdict] = await Promise.all([last && readBlock(last.id, signal), subject && readVerdict(subject.target, signal)]);
    return { asked, block, verdict };
  }
  // No event says that a node has confirmed a change.
  const live = new Live(read, { of: () => key, since: () => fleet.rev.blocks + fleet.rev.vms + fleet.rev.objects, everyMs: 4000 });
  const now = $derived(live.value?.asked === key ? live.value : null);
  const block = $derived(now?.block ?? last);
  const details = $derived(now?.verdict?.details);
  const watch = new ReceiptWatch(
    () => block,
    () => (block?.index === last?.index ? began : 0),
    () => live.soon(),
  );
  const receipts = $derived(watch.value);

  /** For several blocks, the VMs come from the answer to the write. Those that only waited for their node are dropped once it confirms. */
  function current<T extends Partial<LateVM> & { vm: string }>(vms: T[]): T[] {
    const waited = (v: T) => v.why_code === 'agent_silent' || v.why_code === 'unconfirmed';
    const late = vms.filter((v) => !waited(v) || !receipts?.receipts.some((r) => r.node === v.node));
    return [...new Map(late.map((v) => [v.vm, v])).values()];
  }
  const notCutOff = $derived.by(() => {
    const vms = single ? ((receipts ?? block)?.not_cut_off ?? []) : current(blocks.flatMap((b) => b.not_cut_off ?? []));
    return given?.target.vm ? vms.filter((v) => v.vm === given.target.vm) : vms;
  });
  const stillBlocked = $derived(single ? (receipts?.still_blocked ?? []) : current(blocks.flatMap((b) => b.still_blocked ?? [])));
  /** A node that is alive confirms in a moment, so waiting for it is no cause for doubt. */
  const isAwaited = (why: Pick<Partial<LateVM>, 'why_code'> | null | undefined) => why?.why_code === 'unconfirmed';
  const verdictUnsure = $derived(details?.state === 'uncertain' || details?.state === 'not_enforced');
  const verdictInDoubt = $derived(verdictUnsure && !isAwaited(now?.verdict));
  const keptOut = $derived(verdictUnsure ? [] : (now?.verdict?.kept_out_by ?? []));
  const subjectNode = $derived(fleet.vms.get(given?.target.vm ?? '')?.node);
  /**
   * A VM's packets depend on its own node, and those of other targets on any. The receipts name the VMs of a whole block. Of a part that
   * was freed, the verdict knows only once gossip has declared the node dead.
   */
  const lacking = $derived.by(() => {
    const late = receipts?.complete ? lateNodes(receipts) : [];
    return subjectNode ? late.includes(subjectNode) : late.length > 0 && (!!given || !details?.vms);
  });
  const inDoubt = $derived(verdictInDoubt || lacking || [...notCutOff, ...stillBlocked].some((v) => v.why && !isAwaited(v)));
  const confirmed = $derived.by(() => {
    if (!block || receipts?.complete) return true;
    // Receipts stay incomplete while any VM of the block is not cut off, but only the subject's own node matters here.
    return !!receipts?.not_cut_off?.some((v) => !isAwaited(v)) && receipts.receipts.some((r) => r.node === subjectNode);
  });
  const settled = $derived(!!now && confirmed && (verdictInDoubt || !verdictUnsure));
  /** The write was meant to free its subject, but something else restricts it. */
  const stays = $derived.by(() => {
    if (!now?.verdict) return remaining.length > 0 || stillBlocked.length > 0;
    if (now.verdict.level === 'none' || now.verdict.only_protects) return false;
    return !details?.active.some((c) => blocks.some((b) => b.id === c.block));
  });

  const headline = $derived.by(() => {
    const x = t().outcome;
    const name = subject ? visible(nameOf(subject), 60) : '';
    if (details && (verdictInDoubt || (settled && !inDoubt))) {
      const kind = subject?.target.vm ? 'vm' : subject?.target.account ? 'account' : 'address';
      if (!keptOut.length) return `${name}: ${headlineOf(details, kind)}`;
      return `${name}: ${details.active.length ? headlineOf(details, kind) : ''} ${t().verdict.keptOut}`;
    }
    if (!now || !receipts) return settled ? x.noChange(name) : t().common.loading;
    const nodes = lateNodes(receipts).map((id) => visible(fleet.nodeName(id), 30));
    if (!settled || inDoubt) return nodes.length ? x.unconfirmed(nodes.slice(0, 5).join(', ')) : x.notEverywhere;
    if (given) return x.confirmed(name);
    return single && block ? blockText(block) : countsText(blocks);
  });
  const look = $derived(inDoubt && now ? 'warn' : !settled ? '' : stays ? 'warn' : 'ok');
  const condition = $derived(!now ? 'waiting' : inDoubt ? 'uncertain' : settled ? (details?.state ?? 'confirmed') : 'waiting');
  const causes = $derived.by(() => {
    if (!details || !settled || inDoubt) return [];
    const all = [...details.active.map((c) => ({ c, planned: false })), ...details.planned.map((c) => ({ c, planned: true }))];
    const lines = all
      .filter(({ c, planned }) => planned || c.source !== 'all_vms')
      .map(({ c, planned }) => ({ block: c.block, text: causeText(c, planned), end: c.ends === 'person' ? '' : endText(c) }));
    return [...new Map(lines.map((l) => [l.text + l.end, l])).values()]; // several blocks can have the same sentence
  });
  /** The verdict on one VM or address names its blocks already. */
  const listed = $derived(details && !subject?.target.account ? stillBlocked.filter((v) => v.why) : stillBlocked);
  const why = $derived(notCutOff.length || listed.length ? '' : (now?.verdict?.not_lifted ?? now?.verdict?.not_in_force ?? ''));
  const trouble = $derived(live.error ?? watch.error);
</script>

<div
  class="stack"
  aria-live="polite"
  data-receipts={brief ? undefined : settled ? 'complete' : 'waiting'}
  data-over={(block && isOver(block)) || undefined}
>
  <div class="notice {look}" data-outcome={condition} data-planned={details?.planned.length || undefined}>
    <Icon name={look === 'ok' ? 'check' : look ? 'warn' : 'pulse'} />
    <div class="grow">
      <p>
        <strong><bdi><Unbroken text={headline} /></bdi></strong>
        {#if watch.took && !brief && !inDoubt}({span(watch.took, t().time.units)}){/if}
      </p>
      {#each causes.slice(0, maxCauses) as cause, i (i)}
        <p><a href={href('blacklist', cause.block)}>{cause.text}</a> {cause.end}</p>
      {/each}
      {#if causes.length > maxCauses}<p>{t().needs.more(causes.length - maxCauses)}</p>{/if}
      {#each keptOut.slice(0, maxCauses) as filter (filter.block)}
        <p data-kept-out>
          <TargetName target={filter.target} name={filter.vm_name} />:
          <a href={href('blacklist', filter.block)}><Unbroken text={effectOf(filter.effect)} /></a>
        </p>
      {/each}
      {#if keptOut.length > maxCauses}<p>{t().needs.more(keptOut.length - maxCauses)}</p>{/if}
      {#if remaining.length}<p><BlockLinks label={t().outcome.remaining} ids={remaining} /></p>{/if}
      {#if verdictInDoubt && now?.verdict?.node}
        <p>
          <bdi>
            {#if why}{visible(fleet.nodeName(now.verdict.node), 60)}: {visible(whyOf({ why, why_code: now.verdict.why_code }), 300)}
            {:else if !notCutOff.length && !listed.length}{t().restriction.away(visible(fleet.nodeName(now.verdict.node), 60))}{/if}
          </bdi>
        </p>
      {/if}
    </div>
  </div>
  <NotCutOff vms={notCutOff} {block} />
  {#if listed.length}<StillBlocked vms={listed} lifted={block} />{/if}
  {#if single && !details}<Outlasted block={last} />{/if}
  {#if trouble}<p class="warn small">{explainError(trouble).title}</p>{/if}
  {#if receipts && !brief}<ReceiptList {receipts} arrived={watch.arrived} />{/if}
</div>

<style>
  a {
    color: inherit;
    text-decoration: underline;
  }
</style>
