<script lang="ts">
  // The part of an incident's page that only reported abuse has: the check, the decisions of a person, and the reports.
  import Ask from '../../components/forms/Ask.svelte';
  import Do from '../../components/forms/Do.svelte';
  import Icon from '../../components/common/Icon.svelte';
  import Name from '../../components/common/Name.svelte';
  import Deadline from '../../components/policy/Deadline.svelte';
  import Problem from '../../components/common/Problem.svelte';
  import Time from '../../components/common/Time.svelte';
  import { get, path, send } from '../../lib/api';
  import { own, t } from '../../lib/i18n.svelte';
  import { checkText, type IncidentDetails } from '../../lib/incidents';
  import { Live } from '../../lib/live.svelte';
  import { fleet } from '../../lib/state.svelte';
  import type { Case, CaseURLs, PolicyResponse, ReportList } from '../../lib/types';
  import { ui } from '../../lib/ui.svelte';
  import { who } from '../../lib/who';
  import ConfirmCase from './ConfirmCase.svelte';
  import { en } from './en';
  import Rows from './Rows.svelte';
  import { reportTexts } from './texts';
  let { incident: i, of, onchange }: { incident: IncidentDetails; of: Case; onchange: () => void } = $props();
  const texts = $derived(reportTexts());
  const changes = { of: () => i.id, since: () => fleet.rev.objects };
  const reports = new Live(async (signal) => (fleet.sees('operator') ? get<ReportList>('/v1/reports', { case: i.id }, { signal }) : null), { ...changes, everyMs: 10_000 });
  const responses = new Live((signal) => get<{ items: PolicyResponse[] }>('/v1/answers', undefined, { signal }), changes);
  const response = $derived(responses.value?.items.find((a) => a.incident === i.id));
  const unfounded = $derived(!i.ended && of.check !== 'confirmed' && !of.confirmed_by);
  const scope = $derived(i.kind === 'report_child_abuse' ? 'admin' : 'operator');
  // The node's explanation may begin with the count that the result already shows: "42 connections in five minutes, which reaches …".
  const showsCount = $derived(of.check !== 'not_measurable' || i.peak > 0);
  const evidence = $derived(showsCount ? of.why?.replace(new RegExp(`^${Math.round(i.peak)} [^,]+, `), '') : of.why);
  let closing = $state(false);
  let confirming = $state<CaseURLs | null>(null);
  const openConfirm = () => get<CaseURLs>(path('incidents', i.id, 'urls')).then((found) => (confirming = found), (e) => ui.fail(e));
  const close = (key: string) => send('POST', path('incidents', i.id, 'close'), undefined, { key }).then(onchange);
</script>

<section class="panel" data-case={of.check}>
  <header>
    <h2>{texts.case}</h2>
    {#if unfounded}<Do {scope} onclick={() => void openConfirm()}><Icon name="check" />{texts.confirm}</Do>
    {:else if !i.ended && of.confirmed_by && scope === 'operator'}
      <Do {scope} onclick={() => void openConfirm()}><Icon name="edit" />{texts.editUrls}</Do>
    {/if}
    {#if !i.ended}<Do {scope} onclick={() => (closing = true)}><Icon name="x" />{texts.close}</Do>{/if}
  </header>
  <dl class="facts body">
    <dt>{texts.result}</dt>
    <dd>
      <strong><bdi>{checkText({ ...i, case: { ...of, confirmed_by: '' } })}</bdi></strong>
      {#if evidence}<p lang="en">{evidence}</p>{/if}
      {#if of.confirmed_by}<p><strong><Name text={t().incidents.confirmedBy(who(of.confirmed_by))} /></strong></p>{/if}
      {#if unfounded}<p class="muted">{texts.unfounded}</p>{/if}
    </dd>
    {#if of.address_source}<dt>{texts.address}</dt><dd data-address-source>{texts.byBilling}</dd>{/if}
    {#if showsCount}<dt>{texts.checked}</dt><dd><Time at={of.from} /> – <Time at={of.to} /></dd>{/if}
    {#if !reports.value?.items.length}<dt>{texts.lastReport}</dt><dd><Time at={of.last_report} /></dd>{/if}
    {#if response}<dt>{t().policies.policy}</dt><dd><Name text={response.policy} />{#if !response.deadline && !response.on_trial}: {t().policies.states[response.state]}{/if}<Deadline {response} /></dd>{/if}
    {#if of.returned}<dt>{texts.returned}</dt><dd><Time at={of.returned} /></dd>{/if}
    {#if of.closed_by}<dt>{texts.closedBy}</dt><dd><Name text={who(of.closed_by)} /></dd>{/if}
  </dl>
</section>
{#each [responses, reports] as live, n (n)}{#if live.error}<Problem error={live.error} again={() => live.soon()} />{/if}{/each}
{#if reports.value}
  <section class="panel">
    <header><h2>{own(en).nav}</h2></header>
    <Rows list={reports.value} inCase={of} />
    {#if !reports.value.items.length}<p class="muted body">{texts.empty}</p>{/if}
  </section>
{/if}
{#if confirming}
  <ConfirmCase incident={i} urls={confirming.urls} confirmed={!unfounded} {onchange} onclose={() => (confirming = null)} />
{:else if closing}
  <Ask title={texts.close} word={texts.close} {scope} run={close} onclose={() => (closing = false)}><p>{texts.closeAsk}</p></Ask>
{/if}
