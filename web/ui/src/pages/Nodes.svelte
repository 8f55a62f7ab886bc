<script lang="ts">
  import ProblemList from '../components/nodes/ProblemList.svelte';
  import UpgradeNote from '../components/nodes/UpgradeNote.svelte';
  import Copy from '../components/common/Copy.svelte';
  import Do from '../components/forms/Do.svelte';
  import Icon from '../components/common/Icon.svelte';
  import RecordPanel from '../components/nodes/RecordPanel.svelte';
  import JoinToken from '../components/nodes/JoinToken.svelte';
  import Loading from '../components/common/Loading.svelte';
  import Name from '../components/common/Name.svelte';
  import Problem from '../components/common/Problem.svelte';
  import Routers from '../components/nodes/Routers.svelte';
  import SearchField from '../components/tables/SearchField.svelte';
  import Time from '../components/common/Time.svelte';
  import UpToDate from '../components/nodes/UpToDate.svelte';
  import { get, path, send } from '../lib/api';
  import { language, t } from '../lib/i18n.svelte';
  import { nodeTexts } from '../texts/nodes';
  import { href, router } from '../lib/router.svelte';
  import { nodeCells } from '../lib/rowCells';
  import { fleet, readPages } from '../lib/state.svelte';
  import { num } from '../lib/text';
  import type { Fleet, JoinToken as Join } from '../lib/types';
  import { ui } from '../lib/ui.svelte';
  import { who } from '../lib/who';
  import { rowsWith } from '../lib/words';
  let adding = $state(false);
  let joins = $state.raw<Join[]>([]);
  let ca = $state.raw<Fleet | null>(null);
  let error = $state.raw<unknown>(null);
  const search = $derived(router.query.get('search') ?? '');
  let limit = $state(100);
  $effect(() => {
    void fleet.rev.access;
    void fleet.rev.nodes;
    if (!fleet.sees('auditor')) return;
    Promise.all([readPages<Join>('/v1/join-tokens', {}, 200), get<Fleet>('/v1/ca')]).then(([j, c]) => { joins = j.items; ca = c; error = null; }, (e) => (error = e));
  });
  const shown = $derived.by(() => {
    return [...rowsWith(search, fleet.nodes, nodeCells)].sort((a, b) => Number(a.healthy) - Number(b.healthy) || Number(b.leader) - Number(a.leader) || Number(b.voter) - Number(a.voter) || a.id.localeCompare(b.id));
  });
  const soonEnds = (at: string) => Date.parse(at) - Date.now() < 20 * 86_400_000;
  async function drop(j: Join) {
    try {
      await send('DELETE', path('join-tokens', j.id));
      joins = joins.filter((x) => x.id !== j.id);
    } catch (e) {
      ui.fail(e);
    }
  }
  const offset = (ms: number) => `${(Math.round(ms * 10) / 10 || 0).toLocaleString('en', { signDisplay: 'exceptZero' })} ms`;
</script>

<div class="page">
  <div class="title"><h1>{t().nav.nodes} <span class="badge num">{fleet.members.length}</span></h1>
    {#if fleet.nodes.length > 12 || search}<div class="find"><SearchField label={t().nodes.search} /></div>{/if}
    <Do look="main" scope="admin" onclick={() => (adding = true)}><Icon name="plus" />{t().nodes.add}</Do></div>
  <ProblemList />
  <UpgradeNote />
  {#if !fleet.loaded}<Loading />{:else}
    <section class="panel scroll">
      <table class="cards nodes">
        <thead><tr><th>{t().nodes.node}</th><th>{t().nodes.role}</th><th>{t().nodes.state}</th><th>{t().nodes.zone}</th><th class="right">{t().nodes.vms}</th><th>{t().nodes.kernel}</th><th>{t().nodes.clock}</th><th>{t().nodes.certificate}</th><th>{t().nodes.version}</th></tr></thead>
        <tbody>
          {#each shown.slice(0, limit) as n (n.id)}
            <tr>
              <td><span><span class={n.healthy ? 'ok' : 'bad'}><Icon name={n.healthy ? 'check' : 'warn'} label={n.healthy ? t().nodes.healthy : t().nodes.unhealthy} /></span> <a href={href('nodes', n.id)}><strong><Name text={n.name || n.id} /></strong></a> {#if n.id === fleet.status?.node}<span class="badge">{t().nodes.here}</span>{/if}{#if n.problem}<br /><span class="small bad"><Name text={n.problem} max={140} /></span>{/if}</span></td>
              <td data-label={t().nodes.role}><span class="badge {n.leader ? 'accent' : ''}">{#if n.leader}<Icon name="star" />{/if}{t().roles[n.role]}</span></td>
              <td data-label={t().nodes.state}>{#if n.state && n.state !== 'active'}<span class="badge warn">{t().nodeStates[n.state]}</span>{:else}{t().nodeStates.active}{/if}</td>
              <td data-label={t().nodes.zone}><Name text={n.zone || '–'} max={20} /></td>
              <td data-label={t().nodes.vms} class="right num"><a href="/vms?node={encodeURIComponent(n.id)}">{num(n.vms, language.lang)}</a></td>
              <td data-label={t().nodes.kernel}><UpToDate node={n} /></td>
              <td data-label={t().nodes.clock} class="num">{n.clock_offset_ms === undefined ? '–' : offset(n.clock_offset_ms)}</td>
              <td data-label={t().nodes.certificate}>{#if n.certificate}<span class:warn={soonEnds(n.certificate.not_after)}><Time at={n.certificate.not_after} relative /></span>{:else}–{/if}</td>
              <td data-label={t().nodes.version} class="small"><Name text={n.version || '–'} max={28} /></td>
            </tr>
          {/each}
        </tbody>
      </table>
      {#if shown.length > limit}<p class="foot"><button type="button" class="btn small" onclick={() => (limit += 200)}>{t().common.more}</button> <span class="muted small">{t().common.shown(String(limit), String(shown.length))}</span></p>{/if}
    </section>
    {#if fleet.nodes.length < 3}
      <p class="notice"><Icon name="info" /><span>{nodeTexts().few(fleet.nodes.length)}</span></p>
    {/if}
    {#if fleet.sees('infrastructure')}<Routers /><RecordPanel />{/if}
    {#if error}<Problem {error} />{/if}
    {#if joins.length}
      <section class="panel scroll">
        <header><h2>{t().nodes.joins}</h2></header>
        <table class="cards">
          <thead><tr><th>{t().vms.id}</th><th>{t().blocks.state}</th><th>{t().nodes.node}</th><th>{t().nodes.zone}</th><th>{t().access.expires}</th><th>{t().access.by}</th><th><span class="sr">{t().common.actions}</span></th></tr></thead>
          <tbody>{#each joins as j (j.id)}<tr><td data-label={t().vms.id} class="mono">{j.id}</td><td data-label={t().blocks.state}><span class="badge {j.state === 'open' ? 'ok' : ''}">{t().nodes.joinStates[j.state]}</span></td><td data-label={t().nodes.node}><Name text={j.used_by || j.node || '–'} /></td><td data-label={t().nodes.zone}><Name text={j.zone || '–'} /></td><td data-label={t().access.expires}><Time at={j.expires_at} relative /></td><td data-label={t().access.by}><Name text={who(j.actor)} max={24} /></td><td class="actions"><Do look="small" scope="admin" label={`${t().common.delete} ${j.id}`} onclick={() => void drop(j)}><Icon name="trash" />{t().common.delete}</Do></td></tr>{/each}</tbody>
        </table>
      </section>
    {/if}
    {#if ca}
      <section class="panel">
        <header><h2>{t().nodes.fleet}</h2></header>
        <dl class="facts body">
          <dt>{t().nodes.fleetId}</dt><dd class="mono">{ca.id}</dd>
          <dt>{t().nodes.epoch}</dt><dd>{ca.epoch}{#if ca.since} · {t().nodes.since[ca.since.how]} <Time at={ca.since.at} />{/if}</dd>
          <dt>{t().nodes.formed}</dt><dd><Time at={ca.formed_at} /></dd>
          <dt>{t().nodes.ca}</dt><dd>{#each ca.authorities as a (a.sha256)}<div><span class="badge {a.state === 'current' ? 'ok' : ''}">{a.state}</span> <span class="mono small">{a.sha256}</span> <Time at={a.not_after} /></div>{/each}</dd>
        </dl>
      </section>
    {/if}
    {#if ca?.since && !ca.since.settled && fleet.sees('admin')}<div class="notice warn"><Icon name="warn" /><div class="grow stack"><span>{nodeTexts().unsettled}</span><Copy text={`palisade settle ${ca.epoch}`} /></div></div>{/if}
  {/if}
</div>
{#if adding}<JoinToken onclose={() => (adding = false)} />{/if}

<style>
  .foot { padding: 14px; }
  .find { max-width: 240px; }
  /* On a phone, a node's name is the heading of its card, with the facts in columns below. */
  @media (max-width: 640px) {
    table.nodes tbody tr { display: grid; grid-template-columns: repeat(3, minmax(0, 1fr)); gap: 2px 8px; }
    table.nodes td { flex-direction: column; align-items: flex-start; gap: 0; }
    table.nodes td[data-label]::before { flex-basis: auto; }
    table.nodes td:first-child { grid-column: 1 / -1; font-size: 1.07rem; }
    table.nodes td:last-child { grid-column: span 2; }
  }
</style>
