<script lang="ts">
  // Sets up e-mails about incidents and problems in three steps.
  import { untrack } from 'svelte';
  import { FormError, path, send } from '../../lib/api';
  import { language } from '../../lib/i18n.svelte';
  import { freeName } from '../../lib/notify';
  import { visible } from '../../lib/text';
  import type { Setup, TestResult } from '../../lib/types';
  import { ui } from '../../lib/ui.svelte';
  import Do from '../forms/Do.svelte';
  import AddChat from './AddChat.svelte';
  import { noMailServer } from './mailServer';
  import { checkedURL } from './checkedURL';
  import MailServerFields from './MailServerFields.svelte';
  import { messageTexts } from './messageTexts';
  import Problem from '../common/Problem.svelte';
  import { notifyTexts } from '../../texts/notify';
  let { setup, again }: { setup: Setup; again: () => void } = $props();
  const id = untrack(() => freeName(setup, 'night-shift')); // a second try corrects the same recipient
  let added = $state(''); // the channel of the first try, which a second one corrects
  const server = $derived(setup.gateways.some((g) => g.id !== added && g.url.startsWith('smtp')));
  let address = $state('');
  let mail = $state(noMailServer());
  let sender = $state('');
  const defaultSender = $derived((mail.user.includes('@') ? mail.user : address).trim()); // most servers accept only the address that logs in
  let busy = $state(false);
  let error = $state.raw<unknown>(null);
  const x = $derived(notifyTexts().first);
  async function go(e?: SubmitEvent) {
    e?.preventDefault();
    if (busy) return;
    busy = true;
    error = null;
    const created: string[] = [];
    try {
      const from = sender.trim() || defaultSender;
      if (!server) {
        const channel = added || freeName(setup, 'mail');
        await send('PUT', path('notify', 'gateways', channel), { url: checkedURL(mail), from }, { create: !added });
        added = channel;
        created.push(path('notify', 'gateways', channel));
      }
      await send('PUT', path('notify', 'recipients', id), { channel: 'email', address: address.trim(), language: language.lang, time_zone: Intl.DateTimeFormat().resolvedOptions().timeZone });
      created.unshift(path('notify', 'recipients', id));
      const outcome = await send<TestResult>('POST', path('notify', 'recipients', id, 'test'), undefined, { timeoutMs: 60_000 });
      if (!outcome.sent) throw new FormError(notifyTexts().notTested(address, visible(outcome.answer, 400)));
      ui.say(notifyTexts().tested(address, visible(outcome.answer, 120)));
      created.length = 0;
      // The rule settles the checklist, so it waits until mail gets through.
      await send('PUT', path('notify', 'rules', freeName(setup, 'alerts')), { events: ['incident', 'problem'], recipients: [id] }, { create: true });
    } catch (e) {
      error = e;
    }
    // A server that has not worked must not stay: once this form is closed, it would no longer ask for one.
    for (const object of created) await send('DELETE', object).catch((e: unknown) => (error ??= e));
    busy = false;
    again();
  }
</script>

<section class="panel" data-first-steps>
  <header><h2>{x.title}</h2><AddChat {setup} {again} /></header>
  <form class="body stack" id="first-steps" onsubmit={(e) => void go(e)}>
    <div class="field"><label for="f-address">1. {x.whom}</label><input id="f-address" type="text" inputmode="email" maxlength="255" placeholder="noc@example.com" bind:value={address} /></div>
    {#if !server}
      <p>2. {x.server}</p>
      <MailServerFields id="f" bind:server={mail} />
      <div class="field">
        <label for="f-from">{notifyTexts().sender}</label>
        <input id="f-from" type="text" inputmode="email" maxlength="255" autocomplete="off" placeholder={defaultSender} bind:value={sender} />
        <span class="hint">{messageTexts().senderHint}</span>
      </div>
    {/if}
    {#if error}<Problem {error} />{/if}
    <div class="row"><span class="grow">{server ? 2 : 3}. {x.test}</span><Do look="main" scope="admin" {busy} why={address.trim() && (server || mail.host.trim()) ? '' : x.missing} form="first-steps">{x.go}</Do></div>
  </form>
</section>
