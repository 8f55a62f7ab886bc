<script lang="ts">
  // One app: how visitors get to it, where it runs, and what it writes.
  import AccountName from '../../components/accounts/AccountName.svelte';
  import Ask from '../../components/forms/Ask.svelte';
  import Copy from '../../components/common/Copy.svelte';
  import Do from '../../components/forms/Do.svelte';
  import Icon from '../../components/common/Icon.svelte';
  import Loading from '../../components/common/Loading.svelte';
  import Name from '../../components/common/Name.svelte';
  import Problem from '../../components/common/Problem.svelte';
  import Said from '../../components/common/Said.svelte';
  import { ApiError, get, path, send } from '../../lib/api';
  import { language, own, t } from '../../lib/i18n.svelte';
  import { Live } from '../../lib/live.svelte';
  import { href } from '../../lib/router.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { bytes, num, visible } from '../../lib/text';
  import type { AppStatus } from '../../lib/types';
  import { joinWords } from './command';
  import Delete from './Delete.svelte';
  import Edit from './Edit.svelte';
  import { en } from './en';
  import Files from './Files.svelte';
  import Lines from './Lines.svelte';
  import Links from './Links.svelte';
  import Run from './Run.svelte';
  import { look, size } from './shown';
  import State from './State.svelte';
  import Tasks from './Tasks.svelte';
  import Variables from './Variables.svelte';
  import Versions from './Versions.svelte';
  import Volume from './Volume.svelte';
  import { volumeTexts } from './volumeTexts';
  import Warnings from './Warnings.svelte';
  import Ways from './Ways.svelte';
  let { id: name }: { id: string } = $props();
  const texts = $derived(own(en));
  const live = new Live((signal) => get<AppStatus>(path('apps', name), undefined, { signal }), { of: () => name, since: () => fleet.rev.objects, everyMs: 2_000 });
  const a = $derived(live.value);
  const deleted = $derived(a && live.error instanceof ApiError && live.error.status === 404);
  let act = $state<'' | 'update' | 'variables' | 'files' | 'scale' | 'domain' | 'restart' | 'edit' | 'delete'>('');
  let domain = $state('');
  let dropping = $state('');
  let appHosts = $state<number | null>(1);
  let entryHosts = $state<number | null>(1);
  const n = (x: number) => num(x, language.lang);
  const hours = (x: number) => n(Math.round(x * 100) / 100);
</script>

<div class="page">
  {#if deleted}<p class="notice warn"><Icon name="info" />{texts.gone}</p>{:else if live.error}<Problem error={live.error} again={() => live.soon()} />{/if}
  {#if !a}{#if !live.error}<Loading />{/if}
  {:else}
    <div class="title">
      <h1><Icon name="globe" /><Name text={a.name} /> {#if !deleted}<State state={a.state} />{/if}</h1>
      {#if !deleted}
        <Do onclick={() => (act = 'update')}><Icon name="upload" />{texts.update}</Do>
        <Do onclick={() => (act = 'edit')}><Icon name="edit" />{t().common.edit}</Do>
        <Do onclick={() => (act = 'variables')}><Icon name="access" />{texts.variables}</Do>
        <Do onclick={() => (act = 'files')}><Icon name="audit" />{texts.files}</Do>
        <Do onclick={() => { appHosts = a.backs; entryHosts = a.fronts; act = 'scale'; }}><Icon name="nodes" />{a.volume ? texts.entryHosts : texts.scale}</Do>
        {#if a.domains?.length}<Do onclick={() => { domain = ''; act = 'domain'; }}><Icon name="plus" />{texts.addDomain}</Do>{/if}
        <Do onclick={() => (act = 'restart')}><Icon name="pulse" />{texts.restart}</Do>
        <Do onclick={() => (act = 'delete')}><Icon name="trash" />{t().common.delete}</Do>
      {/if}
    </div>
    {#if a.reason && !deleted}<p class="notice {look(a.state) === 'bad' ? 'bad' : 'warn'}"><Icon name="warn" /><Said text={a.reason} max={600} /></p>{/if}
    {#if !deleted}<Warnings app={a} />{/if}
    <div class="cols">
      <section class="panel">
        <header><h2>{texts.way}</h2></header>
        <div class="body stack">
          {#if a.places.length && !deleted}<Ways app={a} />{:else if !deleted}<p class="muted">{texts.noPlacements}</p>{/if}
          <p class="small"><Icon name="info" /> {texts.readable}</p>
        </div>
      </section>
      <section class="panel">
        <header><h2>{texts.about}</h2></header>
        <dl class="facts body">
          <dt>{texts.address}</dt><dd>{#each a.addresses as to (to)}<a href={to} target="_blank" rel="noreferrer">{to}</a><br />{:else}–{/each}</dd>
          {#if a.domains?.length}<dt>{texts.domains}</dt><dd class="stack" data-domains>{#each a.domains as d, i (d.name)}
            <p><Name text={d.name} max={80} /> <span class="badge {d.state === 'ready' ? 'ok' : 'warn'}">{texts.domainStates[d.state]}</span>
              {#if i && fleet.sees('operator') && !deleted}<Do look="small" onclick={() => (dropping = d.name)}><Icon name="trash" />{texts.remove}</Do>{/if}
              {#if d.reason}<br /><span class="small"><Said text={d.reason} max={300} /></span>{/if}</p>
            {#if d.record}<Copy text={d.record} />{/if}
          {/each}</dd>{/if}
          {#if a.account}<dt>{texts.account}</dt><dd><a href={href('accounts', a.account)}><AccountName id={a.account} /></a></dd>{/if}
          <dt>{texts.version}</dt><dd class="num">{a.version}</dd>
          <dt>{texts.each}</dt><dd>{texts.cores(n(a.limits.cpu))}, {texts.ram(size(a.limits.memory))}, {texts.disk(size(a.limits.disk))}</dd>
          <dt>{texts.port}</dt>{#if a.worker}<dd>{texts.worker}</dd>{:else}<dd class="num">{a.port}</dd>{/if}
          {#if a.command?.length}<dt>{texts.command}</dt><dd class="mono"><Name text={joinWords(a.command)} max={200} /></dd>{/if}
          {#if a.backs > 1 && !a.worker}<dt>{texts.visitors}</dt><dd>{a.sticky ? texts.sticky : texts.inTurn}</dd>{/if}
          {#if !a.volume}<dt>{texts.volume}</dt><dd>{volumeTexts().noVolume}</dd>{/if}
          {#if a.own_hosts}<dt>{texts.hosts}</dt><dd>{texts.ownHosts}</dd>{/if}
          <dt>{texts.health}</dt><dd>{#if a.health.startsWith('/')}<span class="mono"><Name text={a.health} max={60} /></span>{:else}{texts.healths[a.health]}{/if}</dd>
          {#if a.usage}<dt>{texts.month}</dt><dd data-usage>{texts.used(hours(a.usage.core_hours), hours(a.usage.memory_gib_hours), bytes(a.usage.sent))}</dd>{/if}
          {#if a.variables?.length}<dt>{texts.variables}</dt><dd class="mono"><Name text={a.variables.join(' ')} max={400} /></dd>{/if}
          {#if a.files?.length}<dt>{texts.files}</dt><dd class="mono"><Name text={a.files.join(' ')} max={400} /></dd>{/if}
          <dt>{texts.image}</dt><dd class="mono small"><Name text={a.image_source ?? a.image} max={a.image_source ? 70 : 26} /></dd>
        </dl>
      </section>
    </div>
    <section class="panel">
      <header><h2>{texts.where}</h2></header>
      <div class="scroll"><table class="cards">
        <thead><tr><th>{texts.host}</th><th>{texts.role}</th><th>{texts.state}</th><th class="right">{texts.memory}</th><th class="right">{texts.cpuTime}</th><th class="right">{texts.sent}</th></tr></thead>
        <tbody>{#each deleted ? [] : a.places as p (p.id)}
          <tr>
            <td data-label={texts.host}><strong><Name text={p.host_name || p.host} /></strong></td>
            <td data-label={texts.role}>{texts.roles[p.role]}</td>
            <td data-label={texts.state}><span><State state={p.state} />{#if p.reason}<br /><span class="small"><Said text={p.reason} max={300} /></span>{/if}</span></td>
            <td data-label={texts.memory} class="right num">{#if p.role === 'back'}{size(p.used.memory)}{/if}</td>
            <td data-label={texts.cpuTime} class="right num">{#if p.role === 'back'}{n(Math.round(p.used.cpu * 10) / 10)} {texts.seconds}{/if}</td>
            <td data-label={texts.sent} class="right num">{bytes(p.used.sent)}</td>
          </tr>
        {/each}</tbody>
      </table></div>
    </section>
    {#if a.volume && !deleted}<Volume app={a} volume={a.volume} />{/if}
    {#if (a.links?.length || fleet.sees('operator')) && !deleted}<Links app={a} />{/if}
    {#if a.tasks?.length && !deleted}<Tasks app={a} />{/if}
    {#if fleet.sees('operator') && !deleted}<Lines app={a} />{/if}
    {#if a.earlier_versions?.length && !deleted}<Versions app={a} />{/if}
    {#if act === 'update'}<Run name={a.name} volume={a.volume} worker={!!a.worker} onclose={() => (act = '')} />
    {:else if act === 'edit'}<Edit app={a} onclose={() => (act = '')} />
    {:else if act === 'variables'}<Variables app={a} onclose={() => (act = '')} />
    {:else if act === 'files'}<Files app={a} onclose={() => (act = '')} />
    {:else if act === 'scale'}
      <Ask title={a.volume ? texts.entryHosts : texts.scale} word={a.volume ? t().common.save : texts.scale} scope="operator" run={(key) => send('PUT', path('apps', a.name), { backs: appHosts ?? a.backs, fronts: entryHosts ?? a.fronts }, { key })} onclose={() => (act = '')}>
        {#if a.volume}<p>{volumeTexts().oneReplica}</p>
        {:else}
          <p>{texts.scaleMore}</p>
          <div class="field"><label for="s-backs">{texts.copies}</label><input id="s-backs" type="number" min="1" bind:value={appHosts} /></div>
        {/if}
        <div class="field"><label for="s-fronts">{texts.entryHosts}</label><input id="s-fronts" type="number" min="1" bind:value={entryHosts} /></div>
      </Ask>
    {:else if act === 'domain'}
      <Ask title={texts.addDomain} word={texts.addDomain} scope="operator" run={(key) => send('PUT', path('apps', a.name, 'domains', domain.trim()), undefined, { key })} onclose={() => (act = '')}>
        <p>{texts.domainMore}</p>
        <div class="field"><label for="d-name">{texts.domainName}</label><input id="d-name" type="text" maxlength="253" placeholder="www.example.org" autocapitalize="none" spellcheck="false" bind:value={domain} /></div>
      </Ask>
    {:else if act === 'restart'}
      <Ask title={texts.restart} word={texts.restart} scope="operator" run={(key) => send('PUT', path('apps', a.name), { restart: true }, { key })} onclose={() => (act = '')}><p>{texts.restartAsk}</p></Ask>
    {:else if act === 'delete'}<Delete app={a} onclose={() => (act = '')} />
    {/if}
    {#if dropping}
      <Ask title={texts.dropTitle(visible(dropping, 60))} word={texts.remove} danger scope="operator" run={(key) => send('DELETE', path('apps', a.name, 'domains', dropping), undefined, { key })} onclose={() => (dropping = '')}><p>{texts.dropAsk}</p></Ask>
    {/if}
  {/if}
</div>
