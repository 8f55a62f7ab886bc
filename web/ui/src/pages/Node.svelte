<script lang="ts">
  // One node: its health, load and VMs, with buttons that take it out of service.
  import IncidentBadge from '../components/incidents/IncidentBadge.svelte';
  import Restriction from '../components/blocks/Restriction.svelte';
  import ProblemList from '../components/nodes/ProblemList.svelte';
  import Ask from '../components/forms/Ask.svelte';
  import Do from '../components/forms/Do.svelte';
  import DropsPanel from '../components/traffic/DropsPanel.svelte';
  import HealthPanel from '../components/nodes/HealthPanel.svelte';
  import Icon from '../components/common/Icon.svelte';
  import Said from '../components/common/Said.svelte';
  import Loading from '../components/common/Loading.svelte';
  import Name from '../components/common/Name.svelte';
  import PageHeader from '../components/layout/PageHeader.svelte';
  import Problem from '../components/common/Problem.svelte';
  import Time from '../components/common/Time.svelte';
  import UpToDate from '../components/nodes/UpToDate.svelte';
  import Unbroken from '../components/common/Unbroken.svelte';
  import { get, path, send } from '../lib/api';
  import { language, t } from '../lib/i18n.svelte';
  import { nodeTexts } from '../texts/nodes';
  import { Live } from '../lib/live.svelte';
  import { href } from '../lib/router.svelte';
  import { fleet } from '../lib/state.svelte';
  import { num } from '../lib/text';
  import type { Node, Page, VM } from '../lib/types';
  import { consequences } from '../texts/consequences';
  import { drainTexts } from '../texts/drain';
  let { id }: { id: string } = $props();
  const live = new Live((signal) => get<Node>(path('nodes', id), undefined, { signal }), {
    of: () => id, since: () => fleet.rev.nodes + fleet.rev.roles, everyMs: 5000,
  });
  const here = new Live(async (signal) => (await get<Page<VM>>('/v1/vms', { node: id, limit: 200 }, { signal })).items, { of: () => id, since: () => fleet.rev.vms });
  const vms = $derived(here.value ?? []);
  const error = $derived(live.error ?? here.error);
  let act = $state<'' | 'drain' | 'undrain' | 'retire'>('');
  let force = $state(false);
  const n = $derived(live.value);
  const change = (what: string, key: string, body?: unknown, query = {}) => send<Node>('POST', path('nodes', id, what), body, { key, query }).then(async (x) => { live.value = x; await fleet.readStanding(); });
</script>

{#snippet neededBy(ids: string[])}
  {#if ids.length}<p class="notice warn"><span>{t().links.needed} <Name text={ids.join(', ')} max={300} /></span></p>{/if}
{/snippet}

<div class="page">
  {#if error && !n}<Problem {error} again={() => live.soon()} />{/if}
  {#if !n}{#if !error}<Loading />{/if}
  {:else}
    <PageHeader list="nodes">
      {#snippet name()}
        <Name text={n.name || n.id} /> <span class="badge {n.healthy ? 'ok' : 'bad'}">{n.healthy ? t().nodes.healthy : t().nodes.unhealthy}</span><span class="badge {n.leader ? 'accent' : ''}">{t().roles[n.role]}</span>{#if n.state && n.state !== 'active'}<span class="badge warn">{t().nodeStates[n.state]}</span>{/if}
      {/snippet}
      {#snippet actions()}
        {#if n.state !== 'retired'}
          {#if n.state === 'drained'}<Do scope="admin" onclick={() => (act = 'undrain')}>{t().nodes.undrain}</Do>{:else}<Do scope="admin" onclick={() => { force = false; act = 'drain'; }}>{t().nodes.drain}</Do>{/if}
          <Do scope="admin" onclick={() => { force = false; act = 'retire'; }}>{t().nodes.retire}</Do>
        {/if}
      {/snippet}
      {#snippet facts()}
        <div><dt>{t().nodes.addresses}</dt><dd class="mono"><Unbroken text={n.addresses.join(', ') || '–'} /></dd></div>
        {#if n.zone}<div><dt>{t().nodes.zone}</dt><dd><Name text={n.zone} /></dd></div>{/if}
        <div><dt>{t().nodes.kernel}</dt><dd><UpToDate node={n} /></dd></div>
        <div><dt>{t().nodes.heard}</dt><dd><Time at={n.last_heard} relative /></dd></div>
        <div><dt>{t().nodes.version}</dt><dd><Name text={n.version} /></dd></div>
      {/snippet}
    </PageHeader>
    <ProblemList node={id} />
    {#if n.state === 'retired'}
      <p class="notice" class:warn={!n.wiped_at}><Icon name="info" />{n.wiped_at ? consequences().wiped : consequences().notWiped}</p>
    {/if}
    {#if n.problem}<div class="notice warn"><Icon name="warn" /><Said text={n.problem} /></div>{/if}
    {#if n.state === 'drained' && n.needed_for_quorum}<p class="notice bad"><Icon name="warn" />{drainTexts().needed}</p>{/if}
    {#if n.state === 'drained' && vms.length}<p class="notice warn"><Icon name="info" /><span>{nodeTexts().stillThere(n.vms)}</span></p>{/if}
    {#if n.needed_by?.length}<p class="notice {n.state === 'drained' ? 'warn' : ''}" data-needed><Icon name="move" /><span>{t().links.needed} {#each n.needed_by.slice(0, 50) as v, i (v)}{i ? ', ' : ''}<a href={href('vms', v)}><Name text={v} /></a>{/each}{#if n.needed_by.length > 50} +{n.needed_by.length - 50}{/if}</span></p>{/if}
    <div class="cols">
      <section class="panel">
        <header><h2>{t().nodes.about}</h2></header>
        <dl class="facts body">
          <dt>{t().vms.id}</dt><dd class="mono"><Name text={n.id} max={100} /></dd>
          {#if n.api}<dt>{t().nodes.page}</dt><dd>{#if n.id === fleet.status?.node}{t().nodes.here}{:else}<a href="https://{n.api}/" target="_blank" rel="noopener noreferrer"><Name text={n.api} /></a>{/if}</dd>{/if}
          {#if n.remote}<dt>{t().nodes.remote}</dt><dd>{t().nodes.remoteMeans}</dd>{/if}
          <dt>{t().nodes.clock}</dt><dd class="num">{n.clock_offset_ms === undefined ? '–' : `${n.clock_offset_ms.toFixed(1)} ms`}</dd>
          {#if n.certificate}<dt>{t().nodes.certificate}</dt><dd><Time at={n.certificate.not_after} /> · № {n.certificate.serial}</dd>{/if}
          {#if n.joined_at}<dt>{t().nodes.joined}</dt><dd><Time at={n.joined_at} /></dd>{/if}
        </dl>
      </section>
      <section class="panel">
        <header><h2>{t().nodes.vmsHere} <span class="badge num">{num(n.vms, language.lang)}</span></h2><a class="small" href="/vms?node={encodeURIComponent(n.id)}">{t().common.all}</a></header>
        {#if vms.length}<ul class="vms">{#each vms.slice(0, 100) as v (v.id)}<li><a href={href('vms', v.id)}><Name text={v.name || v.id} /></a> <IncidentBadge vm={v.id} /> <Restriction of={v.restriction} brief />{#if v.state !== 'running'}{' '}<span class="badge">{t().vmStates[v.state]}</span>{/if}</li>{/each}</ul>
        {:else}<p class="muted body">{t().map.noVMs}</p>{/if}
      </section>
    </div>
    <HealthPanel node={n.id} />
    <DropsPanel path="/v1/drops" node={n.id} />
    {#if act === 'drain'}
      <Ask title={t().nodes.drainTitle(n.name || n.id)} word={t().nodes.drain} run={(key) => change('drain', key, undefined, { force: force || undefined })} onclose={() => (act = '')}>
        <p>{drainTexts().about}</p>
        {@render neededBy(n.needed_by ?? [])}
        {#if n.needed_for_quorum}
          <p class="notice warn">{drainTexts().needed}</p>
          <label class="check"><input type="checkbox" name="force" bind:checked={force} />{drainTexts().force}</label>
        {/if}
      </Ask>
    {:else if act === 'undrain'}<Ask title={t().nodes.undrain} word={t().nodes.undrain} run={(key) => change('undrain', key)} onclose={() => (act = '')}><p>{t().nodes.undrainAsk}</p></Ask>
    {:else if act === 'retire'}
      <Ask title={t().nodes.retireTitle(n.name || n.id)} word={t().nodes.retire} danger run={(key) => change('retire', key, { force })} onclose={() => (act = '')}>
        <p>{nodeTexts().retireAsk(n.vms)}</p>
        <p>{consequences().retire}</p>
        {@render neededBy(n.needed_by ?? [])}
        {#if n.state !== 'drained' || n.needed_by?.length}<label class="check"><input type="checkbox" name="force" bind:checked={force} />{nodeTexts().retireForce}</label>{/if}
      </Ask>
    {/if}
  {/if}
</div>

<style>
  .vms { display: flex; flex-wrap: wrap; gap: 6px 16px; padding: 12px 14px; max-height: 320px; overflow-y: auto; }
</style>
