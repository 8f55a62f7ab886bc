<script lang="ts">
  // The fields of a mail server, for every form that sets one up.
  import { gatewayTexts } from './gatewayTexts';
  import { mailPorts, type MailServer } from './mailServer';
  let { server = $bindable(), id = 'mail' }: { server: MailServer; /** Prefix of the fields' ids. */ id?: string } = $props();
  const texts = $derived(gatewayTexts());
</script>

<div class="line">
  <div class="field wide">
    <label for="{id}-host">{texts.host}</label>
    <input id="{id}-host" type="text" placeholder="mail.example.com" autocomplete="off" spellcheck="false" bind:value={server.host} />
  </div>
  <div class="field">
    <label for="{id}-scheme">{texts.encryption}</label>
    <select id="{id}-scheme" bind:value={server.scheme}>
      {#each Object.entries(texts.schemes) as [scheme, name] (scheme)}<option value={scheme}>{name}</option>{/each}
    </select>
  </div>
  <div class="field narrow">
    <label for="{id}-port">{texts.port}</label>
    <input id="{id}-port" type="text" inputmode="numeric" placeholder={String(mailPorts[server.scheme])} bind:value={server.port} />
  </div>
</div>
{#if server.scheme === 'smtp+plain'}<p class="small muted">{texts.plainHint}</p>{/if}
<div class="line">
  <div class="field wide">
    <label for="{id}-user">{texts.user}</label>
    <input id="{id}-user" type="text" autocomplete="off" autocapitalize="off" spellcheck="false" bind:value={server.user} />
  </div>
  <div class="field wide">
    <label for="{id}-password">{texts.password}</label>
    <input id="{id}-password" type="password" autocomplete="new-password" bind:value={server.password} />
  </div>
</div>

<style>
  .line {
    display: flex;
    flex-wrap: wrap;
    gap: 12px;
  }
  .field {
    flex: 1 1 130px;
    min-width: 0;
  }
  .wide {
    flex: 3 1 190px;
  }
  .narrow {
    flex: 0 1 80px;
  }
</style>
