<script lang="ts">
  // The dialog that turns mails to customers on, or changes their settings.
  import { untrack } from 'svelte';
  import { FormError, get, path, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import type { components } from '../../lib/openapi';
  import { Live } from '../../lib/live.svelte';
  import { freeName } from '../../lib/notify';
  import { fleet } from '../../lib/state.svelte';
  import type { Setup } from '../../lib/types';
  import Ask from '../forms/Ask.svelte';
  import { customerMailTexts } from './customerMailTexts';
  import { noMailServer } from './mailServer';
  import { checkedURL } from './checkedURL';
  import MailServerFields from './MailServerFields.svelte';
  type Settings = components['schemas']['CustomerMail'];
  let { settings, onclose }: { settings?: Settings; onclose: () => void } = $props();
  const blank = { from: '', name: '', reply_to: '', signature: '', channel: '', unpaid: false };
  const original = untrack(() => ({ ...blank, ...settings }));
  const form = $state({ ...original });
  const setup = new Live((signal) => get<Setup>('/v1/notify', undefined, { signal }), { since: () => fleet.rev.objects });
  const channels = $derived(setup.value?.gateways.filter((g) => g.url.startsWith('smtp')).map((g) => g.id) ?? []);
  let server = $state(noMailServer());
  const x = $derived(customerMailTexts());
  async function save(key: string) {
    const edited = { ...form, from: form.from.trim(), reply_to: form.reply_to.trim() };
    const stored = JSON.stringify({ ...blank, ...(await get<Settings>('/v1/customer-mail')) });
    if (stored !== JSON.stringify(original) && stored !== JSON.stringify(edited)) throw new FormError(x.conflict);
    if (setup.value && !channels.length) {
      await send(
        'PUT',
        path('notify', 'gateways', freeName(setup.value, 'mail')),
        { url: checkedURL(server), from: edited.from },
        { create: true },
      );
    }
    await send('PUT', '/v1/customer-mail', edited, { key });
  }
</script>

<Ask title={x.title} word={t().common.save} run={save} {onclose}>
  <p>{x.about}</p>
  <div class="field">
    <label for="cm-from">{x.from}</label><input
      id="cm-from"
      type="text"
      inputmode="email"
      maxlength="254"
      placeholder="support@example.net"
      bind:value={form.from}
    />
  </div>
  <div class="field">
    <label for="cm-name">{x.name}</label><input id="cm-name" type="text" maxlength="100" bind:value={form.name} /><span class="hint"
      >{x.nameHint}</span
    >
  </div>
  <div class="field">
    <label for="cm-reply">{x.replyTo}</label><input
      id="cm-reply"
      type="text"
      inputmode="email"
      maxlength="254"
      bind:value={form.reply_to}
    />
  </div>
  <div class="field">
    <label for="cm-signature">{x.signature}</label><textarea id="cm-signature" rows="3" maxlength="1000" bind:value={form.signature}
    ></textarea>
  </div>
  {#if setup.value && !channels.length}
    <MailServerFields bind:server />
  {:else if channels.length > 1 || settings?.channel}
    <div class="field">
      <label for="cm-channel">{x.channel}</label>
      <select id="cm-channel" bind:value={form.channel}
        ><option value="">{x.anyChannel}</option>{#each channels as name (name)}<option>{name}</option>{/each}</select
      >
    </div>
  {/if}
  <label class="check"><input type="checkbox" bind:checked={form.unpaid} />{x.unpaid}</label>
</Ask>
