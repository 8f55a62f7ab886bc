<script lang="ts">
  // The buttons that follow from a flow's verdict: keep the remote address out of the VM, or let it in.
  import Do from '../../components/forms/Do.svelte';
  import Lift from '../../components/unblock/Lift.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { short } from '../../lib/text';
  import type { Block, Flow } from '../../lib/types';
  import AddExemption from '../exemptions/AddExemption.svelte';
  import FilterDialog from '../filters/FilterDialog.svelte';
  import { flowTexts } from './texts';
  /** block is the one that decides about the flow. */
  let { vm, flow, block }: { vm: string; flow: Flow; block: Block | undefined } = $props();
  const texts = $derived(flowTexts());
  const address = $derived({ prefix: flow.remote });
  const incoming = $derived(flow.direction === 'in');
  const getsIn = $derived(incoming && ['pass', 'limit', 'unknown'].includes(flow.would ?? flow.verdict));
  const ownFilter = $derived(incoming && !!(block?.target.to_vm ?? block?.target.to_account));
  const banned = $derived(flow.on_remote && !!(block?.target.list ?? block?.target.prefix));
  const filterForAll = $derived(incoming && !!block?.target.all_vms && !!block.from);
  /** Whether to offer an exemption from bans. Support can't lift the blocks for other reasons that it would leave. */
  const exempts = $derived(fleet.isSupport ? (banned || filterForAll) && block?.reason === 'attack' : banned);
  const field = $derived(block?.from ? 'from' : 'except_from');
  /** The filter's addresses once the remote one is let in. A network around it stays, for the user to narrow. */
  const prefixes = $derived.by(() => {
    const named = block?.[field]?.prefixes;
    return named && (field === 'from' ? named.filter((p) => short(p) !== flow.remote) : [...named, flow.remote]);
  });
  let adding = $state(false);
  /** The changed filter, with the revision that it had when its dialog was opened. */
  let editing = $state.raw<Block | null>(null);
</script>

{#if block && ownFilter}
  {#if prefixes?.length === 0}
    <Lift {...block} text={texts.letIn} small />
  {:else}
    {@const scope = block.by_support ? 'support' : 'operator'}
    <Do look="small" {scope} onclick={() => (editing = prefixes ? { ...block, [field]: { prefixes } } : block)}>{texts.letIn}</Do>
  {/if}
{:else if exempts || (incoming && block?.shape === 'gate')}
  <AddExemption subject={address} duration="1d" look="small" text={texts.letIn} letsIn />
{:else if block?.target.all_vms}
  <AddExemption
    block={{ id: block.id, effect: block, reason: block.reason }}
    subject={block.from ? address : { vm }}
    look="small"
    {...block.from ? { text: texts.letIn } : {}}
  />
{/if}
{#if getsIn && flow.protected}<span class="small muted">{texts.protected}</span>
{:else if getsIn}<Do look="small" scope="support" onclick={() => (adding = true)}>{texts.keepOut}</Do>{/if}

{#if adding}<FilterDialog target={{ to_vm: vm }} field="from" sender={flow.remote} onclose={() => (adding = false)} />{/if}
{#if editing}<FilterDialog target={editing.target} {field} earlier={editing} edits onclose={() => (editing = null)} />{/if}
