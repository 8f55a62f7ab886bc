<script lang="ts">
  // One incident: what it is, how it went, where it came from, and what was done by whom.
  import AccountName from '../components/accounts/AccountName.svelte';
  import BlockedAttempts from '../components/incidents/BlockedAttempts.svelte';
  import Do from '../components/forms/Do.svelte';
  import Expected from '../components/incidents/Expected.svelte';
  import Icon from '../components/common/Icon.svelte';
  import IncidentStatus from '../components/incidents/IncidentStatus.svelte';
  import Later from '../components/common/Later.svelte';
  import Loading from '../components/common/Loading.svelte';
  import Name from '../components/common/Name.svelte';
  import PageHeader from '../components/layout/PageHeader.svelte';
  import Problem from '../components/common/Problem.svelte';
  import Mitigate from '../components/policy/Mitigate.svelte';
  import Proposals from '../components/policy/Proposals.svelte';
  import Shares from '../components/charts/Shares.svelte';
  import Time from '../components/common/Time.svelte';
  import TimeBar from '../components/charts/TimeBar.svelte';
  import Verdict from '../components/blocks/Verdict.svelte';
  import Victims from '../components/incidents/Victims.svelte';
  import { alarm, severityOf } from '../lib/alarm.svelte';
  import { path } from '../lib/api';
  import { t } from '../lib/i18n.svelte';
  import { allAttacks, amountOf, barOfBlock, chaptersOf, kindName, quotas, readStory, whom } from '../lib/incidents';
  import { isHeldBack } from '../lib/incidentKinds';
  import { later } from '../lib/later';
  import { Live } from '../lib/live.svelte';
  import { block } from '../lib/respond';
  import { wordsAmong } from '../lib/restriction';
  import { href } from '../lib/router.svelte';
  import { fleet } from '../lib/state.svelte';
  import { Stretch } from '../lib/stretch.svelte';
  import { bytes, visible } from '../lib/text';
  import { span } from '../lib/time';
  import { who } from '../lib/who';
  import { endText, incidentState } from '../texts/incidentState';
  let { id }: { id: string } = $props();
  const live = new Live((signal) => readStory(id, signal), { of: () => id, since: () => fleet.rev.objects + fleet.rev.blocks, everyMs: 2000 });
  const story = $derived(live.value);
  const i = $derived(story?.details);
  const unit = $derived(i ? (t().incidents.units[i.kind] ?? '') : '');
  /** Whether it has a curve and packets. */
  const measured = $derived(!!i && !i.case && !quotas.includes(i.kind));
  /** Whether staff have said why it is harmless. Until then, the button for that is among the actions. */
  const explained = $derived(!!(i?.expected || i?.below_threshold));
  const began = $derived(i ? Date.parse(i.began) / 1000 : 0);
  const lasted = $derived(i ? (i.ended ? Date.parse(i.ended) / 1000 - began : !measured ? Date.now() / 1000 - began : (i.course?.values.length ?? 0) * (i.course?.every ?? 1)) : 0);
  const data = $derived.by(() => {
    if (!i?.course) return [];
    const { every, values } = i.course;
    return [values.map((_, n) => began + n * every), values.map((v) => (v < 0 ? null : v)), values.map(() => i.ceiling)];
  });
  const stretch = new Stretch(() => Math.max(10, (data[0]?.at(-1) ?? 0) - began), Infinity, () => data[0]?.at(-1) ?? 0);
  const lanes = $derived([{ icon: 'ban' as const, look: 'blocked' as const, label: t().nav.blacklist, bars: (story?.blocks ?? []).map(barOfBlock) }]);
  const plot = import('../components/charts/Plot.svelte');
</script>

{#snippet expected()}{#if measured && i?.vm}<Expected incident={i} onchange={() => live.soon()} />{/if}{/snippet}

<div class="page">
  {#if live.error && !i}<Problem error={live.error} again={() => live.soon()} />{/if}
  {#if !story || !i}{#if !live.error}<Loading />{/if}
  {:else}
    <PageHeader list="incidents">
      {#snippet name()}
        <span>{kindName(i.kind)}: <a href={whom(i).href}><Name text={whom(i).name} /></a></span>
        <span class="badge {i.ended ? '' : severityOf([i])}" data-open={!i.ended}>{i.ended ? t().incidents.over : t().incidents.goesOn}</span>
      {/snippet}
      {#snippet actions()}
        {#if measured && !alarm.proposed.has(i.id)}<Mitigate incident={i} />{/if}
        {#if !i.network && !i.blocked}<Do scope={fleet.blockScope} label={`${t().block.open} ${visible(whom(i).name, 40)}`} onclick={() => void block(i)}><Icon name="ban" />{t().block.open}</Do>{/if}
        {#if !explained}{@render expected()}{/if}
        {#if i.seen?.bytes && fleet.sees('operator')}<a class="btn" href={path('incidents', i.id, 'packets')} download="{i.id}.pcap"><Icon name="down" />{t().incidents.packets(bytes(i.seen.bytes))}</a>{/if}
      {/snippet}
      {#snippet facts()}
        {#if !i.case}
          <div><dt>{t().incidents.peak}</dt><dd class="num">{amountOf(i.kind, i.peak)}</dd></div>
          <div><dt>{t().incidents.threshold}</dt><dd class="num">{amountOf(i.kind, i.ceiling)}</dd></div>
          <div><dt>{t().incidents.began}</dt><dd><Time at={i.began} relative /></dd></div>
          {#if i.ended}<div><dt>{t().incidents.ended}</dt><dd><Time at={i.ended} relative /></dd></div>{/if}
        {/if}
        <div><dt>{t().incidents.lasted}</dt><dd class="num">{span(Math.max(1, Math.round(lasted)) * 1000, t().time.units)}</dd></div>
        {#if i.owner}<div><dt>{t().vms.owner}</dt><dd><a href={href('accounts', i.owner)}><AccountName id={i.owner} /></a>{#if i.owner_now}{' '}<span class="warn">{t().past.ownerNow} <a href={href('accounts', i.owner_now)}><AccountName id={i.owner_now} /></a></span>{/if}</dd></div>{/if}
        {#if i.node}<div><dt>{t().vms.node}</dt><dd><a href={href('nodes', i.node)}><Name text={i.node} /></a></dd></div>{/if}
        <div><dt>{t().vms.id}</dt><dd class="mono">{i.id}</dd></div>
      {/snippet}
      {#if t().incidents.what[i.kind]}<p class="summary muted">{t().incidents.what[i.kind]}</p>{/if}
      {#if i.peak_may_be_low}<p class="small muted" data-low-peak>{incidentState().peakMayBeLow}</p>{/if}
      <Proposals incident={i.id} />
    </PageHeader>
    {#if live.error}<Problem error={live.error} />{/if}
    {#if i.ended}
      <p class="notice" data-end-reason={i.end_reason ?? ''}><Icon name="info" /><span>{endText(i)}.
        {#if i.active_blocks}<strong>{wordsAmong(story.blocks.filter((b) => b.state === 'active')).stillOn}</strong>{:else if story.blocks.some((b) => b.state === 'lifted' || b.state === 'ended')}{wordsAmong(story.blocks).hasEnded}{/if}</span></p>
    {/if}
    {#if !i.ended && !i.blocked && (i.gated || i.on_trial)}
      <div class="notice" class:warn={!isHeldBack(i)}><Icon name={isHeldBack(i) ? 'shield' : 'warn'} /><IncidentStatus incident={i} /></div>
    {:else if i.vm && i.active_blocks}<BlockedAttempts blocks={i.active_blocks} vm={i.vm} />{/if}
    {#if i.vm && i.restriction && (!i.ended || i.active_blocks)}<Verdict subject={{ vm: i.vm }} blocks={story.blocks} banners={false} />{/if}
    {#if i.expected}{@render expected()}{/if}
    {#if i.case}<Later load={later.case} incident={i} of={i.case} onchange={() => live.soon()} />{/if}
    {#if i.victims}<Victims incident={i} />{/if}
    <div class="split">
      {#if measured}<section class="panel">
        <header><h2>{t().incidents.course}</h2><TimeBar {stretch} lengths={[]} /></header>
        <div class="body">
          {#if i.course}
            {#await plot then { default: Plot }}<Plot {data} {stretch} {lanes} labels={[kindName(i.kind), t().incidents.threshold]} colors={['accent', 'bad']} dashed={1} unit={' ' + unit} title={t().incidents.course} />{/await}
          {:else}<p class="muted">{t().incidents.noCourse}</p>{/if}
        </div>
      </section>{/if}
      <section class="panel">
        <header><h2>{t().incidents.happened}</h2></header>
        <ol>
          {#each chaptersOf(story, endText(i)) as c, n (c.at + n)}
            <li><span class={c.look}><Icon name={c.icon} /></span>
              <div class="grow">{#if c.href}<a href={c.href}>{c.text}</a>{:else}<bdi>{c.text}</bdi>{/if}{#if c.by}{' '}<bdi class="small muted">({c.by.startsWith('policy:') ? t().verdict.policy(who(c.by)) : who(c.by)})</bdi>{/if}</div>
              <span class="small muted"><Time at={c.at} /></span></li>
          {/each}
        </ol>
      </section>
    </div>
    {#if measured}<section class="panel">
      <header><h2>{t().incidents.seen}</h2></header>
      <div class="body stack">
        {#if i.seen?.packets}
          <div class="shares">
            <Shares title={t().incidents.sources} of={i.seen.sources} all={i.seen.all_sources} />
            <Shares title={t().incidents.destinations} of={i.seen.destinations} all={i.seen.all_destinations} />
            <Shares title={t().incidents.fromPorts} of={i.seen.from_ports} />
            <Shares title={t().incidents.toPorts} of={i.seen.to_ports} />
          </div>
          <p class="small muted">{t().incidents.sample(i.seen.packets, i.seen.one_of ?? 1, visible(i.seen.node, 40))} {#if allAttacks.includes(i.kind)}{t().incidents.forged}{/if}</p>
        {:else}<p class="muted">{i.seen?.problem ? t().incidents.story.notLooked(visible(i.seen.problem, 200)) : t().incidents.notSeen}</p>{/if}
      </div>
    </section>{/if}
  {/if}
</div>

<style>
  ol li { display: flex; gap: 10px; padding: 7px 14px; border-bottom: 1px solid var(--line); align-items: baseline; }
  ol li:last-child { border-bottom: 0; }
  .shares { display: grid; grid-template-columns: repeat(auto-fit, minmax(min(100%, 220px), 1fr)); gap: 16px 24px; }
  .shares:has(:global(.long)) { grid-template-columns: repeat(auto-fit, minmax(min(100%, 440px), 1fr)); }
</style>
