<script lang="ts">
  // Makes a link to the customer's own page, and revokes all links of the account.
  import { path, send } from '../../lib/api';
  import { fleet } from '../../lib/state.svelte';
  import type { Link } from '../../lib/types';
  import { ui } from '../../lib/ui.svelte';
  import { customerLinkTexts } from '../../texts/customerLink';
  import Ask from '../forms/Ask.svelte';
  import Copy from '../common/Copy.svelte';
  import Do from '../forms/Do.svelte';
  import Time from '../common/Time.svelte';
  let { account }: { account: string } = $props();
  const texts = $derived(customerLinkTexts());
  let link = $state.raw<Link | null>(null);
  let revoking = $state(false);
  const make = () => send<Link>('POST', path('accounts', account, 'links')).then((made) => (link = made), (e) => ui.fail(e));
  async function revoke(key: string) {
    await send('DELETE', path('accounts', account, 'links'), undefined, { key });
    link = null;
    ui.say(texts.revoked);
  }
</script>

<section class="panel" data-customer-link>
  <header><h2>{texts.title}</h2><Do scope={fleet.ticketScope} onclick={() => void make()}>{texts.make}</Do><Do onclick={() => (revoking = true)}>{texts.revoke}</Do></header>
  <div class="body stack">
    <p class="muted">{texts.more}</p>
    {#if link}<Copy text={link.url} label={texts.title} /><p class="small muted">{texts.until} <Time at={link.expires_at} /></p>{/if}
  </div>
</section>
{#if revoking}<Ask title={texts.revoke} word={texts.revoke} scope="operator" danger run={revoke} onclose={() => (revoking = false)}><p>{texts.revokeAsk}</p></Ask>{/if}
