<script lang="ts">
  // Makes the command that the owner of a machine runs there, and waits until the machine has joined.
  import Copy from '../../components/common/Copy.svelte';
  import Dialog from '../../components/forms/Dialog.svelte';
  import Do from '../../components/forms/Do.svelte';
  import Icon from '../../components/common/Icon.svelte';
  import Problem from '../../components/common/Problem.svelte';
  import Time from '../../components/common/Time.svelte';
  import { path, send } from '../../lib/api';
  import { own, t } from '../../lib/i18n.svelte';
  import type { Invitation, Invited, ListedHost } from '../../lib/types';
  import { en } from './en';
  import { hostName } from './shown';
  let { hosts, onclose }: { hosts: ListedHost[]; onclose: () => void } = $props();
  const texts = $derived(own(en));
  let role = $state<Invitation['role']>('back');
  let owner = $state('');
  let address = $state('');
  let busy = $state(false);
  let error = $state.raw<unknown>(null);
  let made = $state.raw<Invited | null>(null);
  const joined = $derived(hosts.find((h) => h.id === made?.id && h.state !== 'invited'));
  async function create() {
    busy = true;
    error = null;
    try {
      made = await send<Invited>('POST', path('hosts'), { role, ...(owner.trim() ? { owner: owner.trim() } : {}), ...(role === 'front' && address.trim() ? { address: address.trim() } : {}) });
    } catch (e) {
      error = e;
    }
    busy = false;
  }
</script>

<Dialog title={texts.invite} {onclose}>
  <div class="stack">
    {#if made}
      <p>{texts.type}</p>
      <Copy text={`palisade host join ${made.token}`} />
      <p class="small muted">{texts.once} <Time at={made.until} /></p>
      {#if joined}<p class="notice ok"><Icon name="check" />{texts.joined(hostName(joined))}</p>{:else}<p class="notice" role="status"><Icon name="pulse" />{texts.waiting}</p>{/if}
    {:else}
      <fieldset class="stack">
        <legend class="sr">{texts.role}</legend>
        <label class="check"><input type="radio" name="role" value="back" bind:group={role} />{texts.appHostMore}</label>
        <label class="check"><input type="radio" name="role" value="front" bind:group={role} />{texts.entryHostMore}</label>
      </fieldset>
      <div class="field"><label for="h-owner">{texts.owner}</label><input id="h-owner" type="text" maxlength="64" bind:value={owner} /><span class="hint">{texts.ownerHint}</span></div>
      {#if role === 'front'}<div class="field"><label for="h-address">{texts.publicAddress}</label><input id="h-address" type="text" maxlength="45" bind:value={address} /><span class="hint">{texts.publicHint}</span></div>{/if}
    {/if}
    {#if error}<Problem {error} />{/if}
  </div>
  {#snippet footer()}
    <button type="button" class="btn" onclick={onclose}>{t().common.close}</button>
    {#if !made}<Do look="main" scope="admin" {busy} onclick={create}>{texts.create}</Do>{/if}
  {/snippet}
</Dialog>
