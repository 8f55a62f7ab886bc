<script lang="ts">
  // What anti-spoofing has dropped or reported of one VM, and the VM's allowed MAC addresses.
  import Ask from '../../components/forms/Ask.svelte';
  import Do from '../../components/forms/Do.svelte';
  import Time from '../../components/common/Time.svelte';
  import Unbroken from '../../components/common/Unbroken.svelte';
  import { path, send } from '../../lib/api';
  import { language, t } from '../../lib/i18n.svelte';
  import { num, visible } from '../../lib/text';
  import type { AntiSpoofing } from '../../lib/types';
  import { sourceLabel, spoofingTexts } from './texts';
  let { vm, detail, onchange }: { vm: string; detail: AntiSpoofing; onchange: () => void } = $props();
  const texts = $derived(spoofingTexts());
  const sources = $derived(detail.sources ?? []);
  let request = $state({ mac: '', note: '', force: false });
  let allowing = $state(false);
  let removing = $state('');

  function openDialog(mac = '') {
    request = { mac, note: '', force: false };
    allowing = true;
  }
  async function allow(key: string) {
    await send('POST', path('vms', vm, 'allowed-macs'), { ...request, mac: request.mac.trim() }, { key });
    onchange();
  }
  async function remove(key: string) {
    await send('DELETE', path('vms', vm, 'allowed-macs', removing), undefined, { key });
    onchange();
  }
</script>

<section class="panel" data-anti-spoofing>
  <header>
    <h2>{t().source.title}</h2>
    <Do scope="admin" onclick={() => openDialog()}>{texts.allowTitle}</Do>
  </header>
  {#if sources.length}
    <div class="scroll">
      <table>
        <thead><tr><th>{texts.source}</th><th>{texts.packets}</th><th>{texts.lastSeen}</th><th>{texts.result}</th></tr></thead>
        <tbody>
          {#each sources as s, i (s.mac || s.address || i)}
            <tr>
              <td class:mono={s.mac || s.address}><Unbroken text={sourceLabel(s)} /></td>
              <td>{num(s.packets, language.lang)}</td>
              <td><Time at={s.last_seen} relative /></td>
              <td>
                {#if s.allowed}<span class="badge ok">{texts.allowed}</span>
                {:else}
                  <span class="badge {s.dropped ? 'bad' : 'warn'}">{s.dropped ? texts.dropped : texts.reported}</span>
                  {#if s.mac}<Do scope="admin" onclick={() => openDialog(s.mac)}>{texts.allow}</Do>{/if}
                {/if}
              </td>
            </tr>
          {/each}
        </tbody>
      </table>
    </div>
  {/if}
  <div class="body stack">
    {#if detail.mode === 'report'}<p class="warn">{texts.reportOnly} <bdi>{visible(detail.why ?? '', 200)}</bdi></p>{/if}
    {#if sources.some((s) => s.address && !s.allowed)}<p>{texts.addressHint}</p>{/if}
    {#if detail.since}<p class="small muted">{sources.length ? '' : texts.none} {texts.since} <Time at={detail.since} /></p>{/if}
    {#if detail.allowed_macs?.length}<h3>{texts.allowedMACs}</h3>{/if}
    {#each detail.allowed_macs ?? [] as a, i (a.mac || i)}
      <div class="row" data-allowed-mac>
        <span class="mono"><Unbroken text={a.mac || texts.kinds.mac} /></span>
        <span class="grow small muted"><bdi>{visible(a.note ?? '', 200)}</bdi> <Time at={a.since} /></span>
        {#if a.suspended}<span class="warn">{texts.suspended}: <bdi>{visible(a.suspended, 200)}</bdi></span>{/if}
        <Do scope="admin" onclick={() => (removing = a.mac)}>{texts.remove}</Do>
      </div>
    {/each}
  </div>
</section>
{#if allowing}
  <Ask title={texts.allowTitle} word={texts.allow} run={allow} onclose={() => (allowing = false)}>
    <div class="field">
      <label for="allow-mac">MAC</label>
      <input id="allow-mac" type="text" class="mono" required maxlength="32" bind:value={request.mac} />
      <span class="hint">{texts.allowHint}</span>
    </div>
    <div class="field">
      <label for="allow-note">{texts.note}</label>
      <input id="allow-note" type="text" maxlength="200" bind:value={request.note} />
    </div>
    <label class="check"><input type="checkbox" name="force" bind:checked={request.force} /> {texts.force}</label>
  </Ask>
{/if}
{#if removing}
  <Ask title={texts.removeTitle(removing)} word={texts.remove} danger run={remove} onclose={() => (removing = '')}
    ><p>{texts.removeHint}</p></Ask
  >
{/if}
