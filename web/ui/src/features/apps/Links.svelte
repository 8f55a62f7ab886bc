<script lang="ts">
  // The VMs and workers that an app reaches privately.
  import Ask from '../../components/forms/Ask.svelte';
  import Do from '../../components/forms/Do.svelte';
  import Icon from '../../components/common/Icon.svelte';
  import Name from '../../components/common/Name.svelte';
  import Said from '../../components/common/Said.svelte';
  import Unbroken from '../../components/common/Unbroken.svelte';
  import { path, send } from '../../lib/api';
  import { own } from '../../lib/i18n.svelte';
  import { href } from '../../lib/router.svelte';
  import { visible } from '../../lib/text';
  import type { AppStatus } from '../../lib/types';
  import Connect from './Connect.svelte';
  import { en } from './en';
  import { look } from './shown';
  import { dialogTexts } from './texts';
  let { app }: { app: AppStatus } = $props();
  const texts = $derived(own(en));
  let adding = $state(false);
  let ending = $state('');
  const unlink = (key: string) => send('PUT', path('apps', app.name), { unlink: [ending] }, { key });
</script>

<section class="panel" data-links>
  <header><h2>{texts.links}</h2><Do onclick={() => (adding = true)}><Icon name="plus" />{dialogTexts().connect}</Do></header>
  {#if !app.links?.length}<p class="body muted">{dialogTexts().noLinks}</p>
  {:else}<div class="scroll"><table class="cards">
    <thead><tr><th>{texts.linkName}</th><th>{texts.vm}</th><th>{texts.ports}</th><th>{texts.comesFrom}</th><th>{texts.state}</th><th></th></tr></thead>
    <tbody>{#each app.links ?? [] as l (l.name)}
      <tr>
        <td data-label={texts.linkName}><strong><Name text={l.name} /></strong></td>
        <td data-label={texts.vm}><span>{#if l.worker}<a href={href('apps', l.worker)}><Name text={l.worker} /></a>{:else}<a href={href('vms', l.vm)}><Name text={l.vm} /></a> <span class="small muted"><Unbroken text={l.address} /></span>{/if}</span></td>
        <td data-label={texts.ports} class="num">{l.ports.join(', ')}</td>
        <td data-label={texts.comesFrom} class="num"><Unbroken text={l.from ?? '–'} /></td>
        <td data-label={texts.state}><span><span class="badge {look(l.state)}">{texts.linkStates[l.state]}</span>{#if l.reason}<br /><span class="small"><Said text={l.reason} max={300} /></span>{/if}</span></td>
        <td class="actions"><Do look="small" scope="operator" onclick={() => (ending = l.name)}><Icon name="trash" />{texts.unlink}</Do></td>
      </tr>
    {/each}</tbody>
  </table></div>{/if}
</section>
{#if adding}<Connect {app} onclose={() => (adding = false)} />{/if}
{#if ending}
  <Ask title={texts.unlinkTitle(visible(ending, 40))} word={texts.unlink} danger scope="operator" run={unlink} onclose={() => (ending = '')}><p>{texts.unlinkAsk}</p></Ask>
{/if}
