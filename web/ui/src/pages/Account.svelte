<script lang="ts">
  // One account: whether it is online and why not, its VMs, apps, blocks and quota, and what has happened to it.
  import Allowances from '../components/accounts/Allowances.svelte';
  import IncidentBadge from '../components/incidents/IncidentBadge.svelte';
  import Restriction from '../components/blocks/Restriction.svelte';
  import CustomerLink from '../components/accounts/CustomerLink.svelte';
  import Do from '../components/forms/Do.svelte';
  import Empty from '../components/tables/Empty.svelte';
  import Icon from '../components/common/Icon.svelte';
  import Later from '../components/common/Later.svelte';
  import Lift from '../components/unblock/Lift.svelte';
  import Loading from '../components/common/Loading.svelte';
  import Name from '../components/common/Name.svelte';
  import PageHeader from '../components/layout/PageHeader.svelte';
  import Problem from '../components/common/Problem.svelte';
  import Time from '../components/common/Time.svelte';
  import TimeField from '../components/forms/TimeField.svelte';
  import Ask from '../components/forms/Ask.svelte';
  import Verdict from '../components/blocks/Verdict.svelte';
  import ExemptionList from '../features/exemptions/ExemptionList.svelte';
  import Contact from '../features/profiles/Contact.svelte';
  import { readAccount } from '../lib/account';
  import { alarm } from '../lib/alarm.svelte';
  import { path, send } from '../lib/api';
  import { serviceHref } from '../lib/services';
  import { t } from '../lib/i18n.svelte';
  import { Live } from '../lib/live.svelte';
  import { later } from '../lib/later';
  import { href } from '../lib/router.svelte';
  import { fleet } from '../lib/state.svelte';
  import { TypedTime } from '../lib/typedTime.svelte';
  import { bytes, labelled, visible, vmTitle } from '../lib/text';
  import type { Account } from '../lib/types';
  import { pageIsAbout, ui } from '../lib/ui.svelte';
  import { causeText } from '../lib/verdict';
  let { id }: { id: string } = $props();
  const live = new Live((signal) => readAccount(id, signal), { of: () => id, since: () => fleet.rev.blocks + fleet.rev.vms + fleet.rev.objects, everyMs: 10_000 });
  pageIsAbout(() => ({ target: { account: id }, label: id }));
  const error = $derived(live.error);
  const a = $derived(live.value?.account ?? null);
  const vms = $derived(live.value?.vms ?? { items: [], next: null });
  const blocks = $derived(live.value?.blocks ?? []);
  const period = $derived(live.value?.quotas.find((q) => q.account === id)?.period);
  const unknown = $derived(!a && !vms.items.length && !blocks.length && !live.value?.quotas.length);
  const billing = $derived(fleet.who?.scope === 'billing');
  let edit = $state(false);
  let note = $state('');
  const until = new TypedTime({ through: true });
  let seen: Account | null = null; // the account as it was when the form was opened; the page may have read it again since
  function open() {
    seen = a;
    note = a?.note ?? '';
    until.set(a?.do_not_block_until);
    edit = true;
  }
  async function save(key: string) {
    const at = await until.resolve();
    await send<Account>('PUT', path('accounts', id), { ...(billing ? {} : { note }), ...(at ? { do_not_block_until: at } : {}) }, { key, revision: seen?.revision ?? 0, exactRevision: true });
    live.soon();
  }
</script>

<div class="page">
  <PageHeader list="accounts">
    {#snippet name()}
      <Name text={labelled(id, a?.name ?? a?.label)} max={80} />
      {#if a?.restriction && a.restriction.level !== 'none'}<Restriction of={a.restriction} brief />{/if}
    {/snippet}
    {#snippet actions()}
      <Do look="main" scope={fleet.blockScope} label={`${t().block.open} ${visible(id, 60)}`} onclick={() => ui.blockSubject()}>
        <Icon name="ban" />{t().block.open}
      </Do>
      <Do scope={fleet.blockScope} onclick={open}><Icon name="edit" />{t().common.edit}</Do>
      <a class="btn" href="/bills?account={encodeURIComponent(id)}"><Icon name="pulse" />{t().accounts.use}</a>
    {/snippet}
    {#snippet facts()}
      {#if live.value}
        <div><dt>{t().nav.vms}</dt><dd class="num">{vms.total ?? vms.items.length}{vms.next && vms.total === undefined ? '+' : ''}</dd></div>
        {#if a?.services?.length}<div><dt>{t().accounts.services}</dt><dd class="num">{a.services.length}</dd></div>{/if}
        {#if fleet.sees('viewer')}
          <div><dt>{t().accounts.incidents}</dt><dd class="num">{alarm.open.filter((i) => i.owner === id).length}</dd></div>
        {/if}
        {#if period}
          <div><dt>{t().quota.title}</dt><dd>{t().quota.used(bytes(period.used), bytes(period.allowed), period.incomplete.length > 0)}</dd></div>
        {/if}
        {#if a?.do_not_block_until}<div><dt>{t().vms.doNotBlock}</dt><dd><Time at={a.do_not_block_until} /></dd></div>{/if}
      {/if}
    {/snippet}
    {#if a?.restriction}<Verdict subject={{ account: id }} {blocks} otherReasons={a.other_reasons} />{/if}
  </PageHeader>
  {#if error}<Problem {error} again={() => live.soon()} />{/if}
  {#if !live.value}{#if !error}<Loading />{/if}
  {:else if unknown}
    <section class="panel" data-unknown-account><Empty icon="search" title={t().accounts.unknown}>{t().accounts.unknownMore}</Empty></section>
    <ExemptionList of={{ account: id }} />
  {:else}
    {#if !a?.restriction}
      <!-- The API has no answer for an account that only planned blocks name. -->
      {#if blocks.some((b) => b.state === 'pending')}<h2 data-headline>{t().verdict.noVMs} {t().verdict.isPlanned}</h2>{/if}
      {#each blocks as b (b.id)}
        {@const planned = b.state === 'pending'}
        {@const since = (planned ? b.starts_at : b.since) ?? b.created_at}
        <p class="notice row" data-cause={planned ? 'planned' : 'active'}>
          <a class="grow" href={href('blacklist', b.id)}>{causeText({ source: 'block', effect: b, reason: b.reason, since, paused: !!b.paused }, planned)}</a>
          <Lift id={b.id} shape={b.shape} reason={b.reason} target={b.target} by_support={b.by_support} state={b.state} small />
        </p>
      {/each}
    {/if}
    <ExemptionList of={{ account: id }} />
    <div class="split">
      <div class="stack">
        <section class="panel"><header><h2>{t().nav.vms}</h2><a class="small" href="/vms?owner={encodeURIComponent(id)}">{t().common.all}</a></header>
          {#if vms.items.length}<ul>{#each vms.items as v (v.id)}<li class="row"><a class="grow" href={href('vms', v.id)}><Name text={vmTitle(v)} /></a><IncidentBadge vm={v.id} /> <Restriction of={v.restriction} brief /><span class="badge" class:plain={v.state === 'running'}>{t().vmStates[v.state]}</span><Name text={v.node} max={24} /></li>{/each}</ul>
          {:else}<p class="muted body">{t().accounts.noVMs}</p>{/if}</section>
        {#if a?.services?.length}
          <section class="panel"><header><h2>{t().accounts.services}</h2></header>
            <ul>{#each a.services as s (s.kind + s.name)}<li class="row"><a class="grow" href={serviceHref(s.kind, s.name)}><Name text={s.name} /></a><span class="muted small"><Name text={s.hosts?.join(', ') ?? ''} max={80} /></span></li>{/each}</ul></section>
        {/if}
        <Later load={later.days} of={{ account: id }} />
        {#if fleet.sees('viewer')}<Later load={later.moments} account={id} />{/if}
      </div>
      <div class="stack">
        {#if a?.note}
          <section class="panel" data-account-note>
            <header><h2>{t().block.note}</h2></header>
            <p class="body"><Name text={a.note} max={4096} lines /></p>
          </section>
        {/if}
        {#if fleet.sees('support')}{#key id}<Contact account={id} />{/key}{/if}
        {#if fleet.sees('viewer')}<Later load={later.filters} subject={{ account: id }} />{/if}
        <Allowances of={{ account: id }} quotas={live.value.quotas} onchange={() => live.soon()} />
        {#if fleet.sees(fleet.ticketScope)}<CustomerLink account={id} />{/if}
      </div>
    </div>
  {/if}
  {#if edit}
    <Ask title={t().common.edit} word={t().common.save} scope={fleet.blockScope} run={save} onclose={() => (edit = false)}>
      {#if !billing}<div class="field"><label for="a-note">{t().block.note}</label><textarea id="a-note" rows="3" maxlength="4096" bind:value={note}></textarea></div>{/if}
      {#if billing || (fleet.sees('admin') && a?.do_not_block_until)}
        <TimeField id="a-until" label={t().vms.doNotBlock} time={until} hint={t().vms.doNotBlockHint} />
      {/if}
    </Ask>
  {/if}
</div>

<style>
  li .grow { flex-basis: auto; }
  li { padding: 7px 14px; border-bottom: 1px solid var(--line); }
  li:last-child { border-bottom: 0; }
</style>
