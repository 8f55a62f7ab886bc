<script lang="ts">
  // The filters that keep senders away from a VM or an account, and the buttons that add one.
  import TargetName from '../../components/blocks/TargetName.svelte';
  import Do from '../../components/forms/Do.svelte';
  import Lift from '../../components/unblock/Lift.svelte';
  import Name from '../../components/common/Name.svelte';
  import Problem from '../../components/common/Problem.svelte';
  import Time from '../../components/common/Time.svelte';
  import { t } from '../../lib/i18n.svelte';
  import { Live } from '../../lib/live.svelte';
  import { effectOf } from '../../lib/restriction';
  import { href } from '../../lib/router.svelte';
  import { fleet, readAllPages } from '../../lib/state.svelte';
  import { portText, visible } from '../../lib/text';
  import type { Block, PeerBlock } from '../../lib/types';
  import AddExemption from '../exemptions/AddExemption.svelte';
  import { trafficTo, type SendersField } from './block';
  import EditFilter from './EditFilter.svelte';
  import FilterDialog from './FilterDialog.svelte';
  import { filterTexts } from './texts';
  /** A VM's details have its filters. Those of an account are read here. */
  let { subject, ofVM = [] }: { subject: { vm: string } | { account: string }; ofVM?: PeerBlock[] | undefined } = $props();
  const texts = $derived(filterTexts());
  const account = $derived('account' in subject ? subject.account : '');
  const fields = $derived<SendersField[]>(fleet.isSupport ? ['from'] : ['from', 'except_from']);
  let adding = $state<SendersField | null>(null);

  /** On an account's page, the row of a single VM's filter has that filter as `own`. */
  type Row = PeerBlock & { own?: Block };

  function rowOf(b: Block): Row {
    const row: Row = { block: b.id, target: b.target, reason: b.reason, what: '', effect: b, applies: true };
    if (b.state === 'pending' && b.starts_at) row.starts_at = b.starts_at;
    if (b.target.to_vm) row.own = b;
    if (b.by_support) row.by_support = true;
    if (b.ends_at) row.ends_at = b.ends_at;
    if (b.not_cut_off?.[0]) row.not_in_force = b.not_cut_off[0].why;
    return row;
  }
  const read = (whose: string) => ['active', 'pending'].map((state) => readAllPages<Block>('/v1/blocks', { [whose]: account, state }));
  const ofAccount = new Live(
    async () => (account ? (await Promise.all(['to_account', 'to_vms_of'].flatMap(read))).flat().map(rowOf) : []),
    {
      of: () => account,
      since: () => fleet.rev.blocks,
    },
  );
  const rows = $derived<Row[] | null | undefined>(account ? ofAccount.value : ofVM);
</script>

<section class="panel" data-filters={rows?.length}>
  <header><h2>{texts.title}</h2></header>
  <div class="body stack">
    {#if ofAccount.error}<Problem error={ofAccount.error} again={() => ofAccount.soon()} />{/if}
    {#each rows ?? [] as row, i (row.block)}
      {#if row.own && !rows?.[i - 1]?.own}<h3>{texts.ofVMs}</h3>{/if}
      <div class="row" data-filter={row.block}>
        <div class="grow">
          {#if row.own}<p><TargetName target={row.target} name={row.own.vm_name} label={row.own.target_label} /></p>{/if}
          <a href={href('blacklist', row.block)}><Name text={effectOf(row.effect)} max={160} /></a>
          <p class="small muted">
            {#if row.target.all_vms}{texts.forAll}{:else if row.target.to_account && !account}{texts.forAccount}{/if}
            {#if !row.applies}<span class="badge">{texts.exempt}</span>{/if}
            {#if row.starts_at}{t().block.start}: <Time at={row.starts_at} />{/if}
            {#if row.ends_at}{t().blocks.until}: <Time at={row.ends_at} />{/if}
            {#if row.adds_up_with}{texts.addsUpWith(row.adds_up_with.join(', '))}{/if}
          </p>
          {#if row.replaced_on}<p class="small muted" data-replaced>{texts.replacedOn(row.replaced_on.map(portText).join(', '))}</p>{/if}
          {#if row.not_in_force}<p class="small warn"><bdi>{texts.notInForce} {visible(row.not_in_force, 200)}</bdi></p>{/if}
        </div>
        {#if row.target.all_vms}
          {#if row.applies}<AddExemption block={{ id: row.block, effect: row.effect }} {subject} look="small" />{/if}
        {:else if account || row.target.to_vm}
          <EditFilter id={row.block} bySupport={row.by_support} small />
          <Lift
            id={row.block}
            shape={row.effect.shape}
            reason={row.reason}
            by_support={row.by_support}
            state={row.starts_at ? 'pending' : 'active'}
            small
          />
        {/if}
      </div>
    {:else}
      {#if rows}<p class="muted">{texts.none}</p>{/if}
    {/each}
    {#if fleet.sees('support')}
      <div class="row">
        {#each fields as field (field)}<Do look="small" scope="support" onclick={() => (adding = field)}>{texts.actions[field]}</Do>{/each}
      </div>
    {/if}
  </div>
</section>
{#if adding}<FilterDialog target={trafficTo(subject)} field={adding} onclose={() => (adding = null)} />{/if}

<style>
  .grow {
    flex-basis: 300px;
  }
</style>
