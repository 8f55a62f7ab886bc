<script lang="ts">
  // Adds a private connection from an app to a port of a VM or a worker.
  import Ask from '../../components/forms/Ask.svelte';
  import { path, send } from '../../lib/api';
  import { own } from '../../lib/i18n.svelte';
  import type { AppRequest, AppStatus, LinkRequest } from '../../lib/types';
  import { en } from './en';
  import { dialogTexts } from './texts';
  let { app, onclose }: { app: AppStatus; onclose: () => void } = $props();
  const texts = $derived(own(en));
  const words = $derived(dialogTexts());
  const form = $state({ account: '', target: '', name: '', address: '' });
  let port = $state<number | null>(null);
  function run(key: string) {
    const link: LinkRequest = { vm: form.target.trim(), port: port ?? 0 };
    if (form.name.trim()) link.name = form.name.trim();
    if (form.address.trim()) link.address = form.address.trim();
    const body: AppRequest = { link: [link], account: app.account || form.account.trim() };
    return send('PUT', path('apps', app.name), body, { key });
  }
</script>

<Ask title={words.connectTitle} word={words.connect} scope="operator" {run} {onclose}>
  {#if !app.account}
    <div class="field">
      <label for="c-account">{texts.account}</label>
      <input id="c-account" type="text" autocapitalize="none" spellcheck="false" required bind:value={form.account} />
      <span class="hint">{words.needsAccount}</span>
    </div>
  {/if}
  <div class="field">
    <label for="c-target">{texts.vm}</label>
    <input id="c-target" type="text" autocapitalize="none" spellcheck="false" required placeholder="db1" bind:value={form.target} />
  </div>
  <div class="field">
    <label for="c-port">{words.tcpPort}</label>
    <input id="c-port" type="number" required min="1" max="65535" placeholder="5432" bind:value={port} />
  </div>
  <div class="field">
    <label for="c-name">{texts.linkName}</label>
    <input id="c-name" type="text" autocapitalize="none" spellcheck="false" bind:value={form.name} />
    <span class="hint">{words.hostNameHint}</span>
  </div>
  <div class="field">
    <label for="c-address">{texts.address}</label>
    <input id="c-address" type="text" autocapitalize="none" spellcheck="false" bind:value={form.address} />
    <span class="hint">{words.addressHint}</span>
  </div>
</Ask>
