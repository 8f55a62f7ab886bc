<script lang="ts">
  // Makes a join token and shows the command that uses it.
  import { path, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { nodeTexts } from '../../texts/nodes';
  import type { NewJoinToken } from '../../lib/types';
  import Copy from '../common/Copy.svelte';
  import Dialog from '../forms/Dialog.svelte';
  import Do from '../forms/Do.svelte';
  import Icon from '../common/Icon.svelte';
  import Problem from '../common/Problem.svelte';
  import Time from '../common/Time.svelte';
  import { fleet } from '../../lib/state.svelte';
  let { onclose }: { onclose: () => void } = $props();
  let node = $state('');
  let zone = $state('');
  let ttl = $state('15m');
  let made = $state.raw<NewJoinToken | null>(null);
  let error = $state.raw<unknown>(null);
  let busy = $state(false);
  const joined = $derived(made && fleet.nodes.find((n) => n.joined_at && Date.parse(n.joined_at) >= Date.parse(made!.created_at)));
  async function create() {
    busy = true;
    error = null;
    try {
      made = await send<NewJoinToken>('POST', path('join-tokens'), { ...(node.trim() ? { node: node.trim() } : {}), ...(zone.trim() ? { zone: zone.trim() } : {}), ttl });
    } catch (e) {
      error = e;
    }
    busy = false;
  }
</script>

<Dialog title={t().join.title} {onclose}>
  <div class="stack">
    {#if made}
      <p>{nodeTexts().run}</p>
      <Copy label={nodeTexts().command} text={`palisade join ${made.address} --token ${made.token}`} />
      <p class="small muted">{nodeTexts().once} <Time at={made.expires_at} relative /></p>
      {#if joined}<p class="notice ok"><Icon name="check" />{nodeTexts().joined(joined.name || joined.id)}</p>{:else}<p class="notice" role="status"><Icon name="pulse" />{nodeTexts().waiting}</p>{/if}
    {:else}
      <p>{nodeTexts().intro}</p>
      <div class="field"><label for="j-node">{t().join.node}</label><input id="j-node" type="text" maxlength="255" bind:value={node} /><span class="hint">{nodeTexts().nodeHint}</span></div>
      <div class="field"><label for="j-zone">{t().nodes.zone}</label><input id="j-zone" type="text" maxlength="64" bind:value={zone} /><span class="hint">{nodeTexts().zoneHint}</span></div>
      <div class="field"><label for="j-ttl">{t().join.ttl}</label><select id="j-ttl" bind:value={ttl}><option value="15m">15 {t().time.units[2]}</option><option value="1h">1 {t().time.units[1]}</option><option value="1d">1 {t().time.units[0]}</option></select></div>
    {/if}
    {#if error}<Problem {error} />{/if}
  </div>
  {#snippet footer()}
    <button type="button" class="btn" onclick={onclose}>{t().common.close}</button>
    {#if !made}<Do look="main" scope="admin" {busy} onclick={create}>{t().join.create}</Do>{/if}
  {/snippet}
</Dialog>
