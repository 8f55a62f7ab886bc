<script lang="ts">
  // All apps, and the machines on which they run.
  import AccountName from '../../components/accounts/AccountName.svelte';
  import Copy from '../../components/common/Copy.svelte';
  import Do from '../../components/forms/Do.svelte';
  import Empty from '../../components/tables/Empty.svelte';
  import Icon from '../../components/common/Icon.svelte';
  import Loading from '../../components/common/Loading.svelte';
  import Name from '../../components/common/Name.svelte';
  import Problem from '../../components/common/Problem.svelte';
  import Said from '../../components/common/Said.svelte';
  import { get, path } from '../../lib/api';
  import { own } from '../../lib/i18n.svelte';
  import { Live } from '../../lib/live.svelte';
  import { href } from '../../lib/router.svelte';
  import { fleet } from '../../lib/state.svelte';
  import type { AppList, HostList, KeptVolumeList } from '../../lib/types';
  import { en } from './en';
  import Hosts from './Hosts.svelte';
  import KeptVolumes from './KeptVolumes.svelte';
  import Run from './Run.svelte';
  import { byNeed, reason, running } from './shown';
  import State from './State.svelte';
  const texts = $derived(own(en));
  const when = { since: () => fleet.rev.objects, everyMs: 3_000 };
  const apps = new Live((signal) => get<AppList>(path('apps'), undefined, { signal }), when);
  const hosts = new Live((signal) => get<HostList>(path('hosts'), undefined, { signal }), when);
  const kept = new Live((signal) => get<KeptVolumeList>(path('app-volumes'), undefined, { signal }), when);
  const items = $derived(byNeed((apps.value?.items ?? []).map((a) => ({ ...a, reason: reason(a) }))));
  let adding = $state(false);
</script>

<div class="page">
  <div class="title"><h1>{texts.nav}</h1><Do look="main" onclick={() => (adding = true)}><Icon name="upload" />{texts.run}</Do></div>
  {#if apps.error}<Problem error={apps.error} again={() => apps.soon()} />{/if}
  {#if apps.value}
    <section class="panel">
      {#if !items.length}<Empty icon="globe" title={texts.empty}>{texts.emptyMore}<Copy text={'docker save shop > shop.tar\npalisade app run shop.tar --app-hosts 2'} /></Empty>
      {:else}
        <div class="scroll"><table class="cards">
          <thead><tr><th>{texts.name}</th><th>{texts.state}</th><th>{texts.copies}</th><th>{texts.address}</th><th>{texts.account}</th></tr></thead>
          <tbody>{#each items as a (a.name)}
            <tr data-app={a.name}>
              <td data-label={texts.name}><a href={href('apps', a.name)}><strong><Name text={a.name} /></strong></a></td>
              <td data-label={texts.state}><span><State state={a.state} />{#if a.reason}<br /><span class="small"><Said text={a.reason} max={200} /></span>{/if}</span></td>
              <td data-label={texts.copies} class="num" class:warn={running(a) < a.backs}>{texts.of(running(a), a.backs)}</td>
              <td data-label={texts.address}>{#if a.addresses.length}<span>{#each a.addresses as to (to)}<a href={to} target="_blank" rel="noreferrer">{to}</a><br />{/each}</span>{/if}</td>
              <td data-label={texts.account}>{#if a.account}<a href={href('accounts', a.account)}><AccountName id={a.account} /></a>{/if}</td>
            </tr>
          {/each}</tbody>
        </table></div>
      {/if}
    </section>
  {:else if !apps.error}<Loading />{/if}
  {#if kept.error}<Problem error={kept.error} again={() => kept.soon()} />{/if}
  {#if kept.value?.items.length}<KeptVolumes volumes={kept.value.items} />{/if}
  {#if hosts.error}<Problem error={hosts.error} again={() => hosts.soon()} />{/if}
  {#if hosts.value}<Hosts hosts={hosts.value.items} apps={items.map((a) => a.name)} kept={kept.value?.items.map((v) => v.app) ?? []} />{/if}
</div>
{#if adding}<Run taken={apps.value?.items.map((a) => a.name) ?? []} kept={kept.value?.items ?? []} onclose={() => (adding = false)} />{/if}
