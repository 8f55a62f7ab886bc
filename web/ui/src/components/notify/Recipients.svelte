<script lang="ts">
  // The recipients of messages, each with a button that sends a test message.
  import AccountName from '../accounts/AccountName.svelte';
  import { path, send } from '../../lib/api';
  import { languages, t } from '../../lib/i18n.svelte';
  import { channelIcons, channels, type Channel, type Recipient } from '../../lib/notify';
  import type { Setup, TestResult } from '../../lib/types';
  import { visible } from '../../lib/text';
  import { ui } from '../../lib/ui.svelte';
  import AddChat from './AddChat.svelte';
  import Ask from '../forms/Ask.svelte';
  import Do from '../forms/Do.svelte';
  import Empty from '../tables/Empty.svelte';
  import Icon from '../common/Icon.svelte';
  import Name from '../common/Name.svelte';
  import { recipientTexts } from './recipientTexts';
  import { notifyTexts } from '../../texts/notify';
  let { setup, again }: { setup: Setup; again: () => void } = $props();
  const items = $derived(setup.recipients);
  let form = $state<Recipient | null>(null);
  let known = $state(false);
  let revision = 0; // from when the form was opened, so that saving does not overwrite a later change
  let gone = $state.raw<Recipient | null>(null);
  let testing = $state('');
  const here = Intl.DateTimeFormat().resolvedOptions().timeZone;
  function edit(r?: Recipient) {
    known = !!r;
    revision = r ? (setup.revisions?.[`recipients/${r.id}`] ?? 0) : 0;
    form = r ? { ...r } : { id: '', channel: 'email', address: '', language: 'en', time_zone: here };
  }
  async function save(key: string) {
    if (!form) return;
    const { id, secret, time_zone, account, ...rest } = form;
    const owner = account?.trim() ? { account: account.trim() } : {};
    await send('PUT', path('notify', 'recipients', id.trim()), { ...rest, ...owner, ...(secret && form.channel === 'webhook' ? { secret } : {}), ...(time_zone ? { time_zone } : {}) }, { key, revision, create: !known });
    again();
  }
  async function test(r: Recipient) {
    testing = r.id;
    try {
      // Gateways may be slow.
      const outcome = await send<TestResult>('POST', path('notify', 'recipients', r.id, 'test'), undefined, { timeoutMs: 60_000 });
      ui.say(outcome.sent ? notifyTexts().tested(visible(r.id, 40), visible(outcome.answer, 120)) : notifyTexts().notTested(visible(r.id, 40), visible(outcome.answer, 200)), outcome.sent ? 'ok' : 'bad');
    } catch (e) {
      ui.fail(e);
    }
    testing = '';
  }
  const labels = $derived<Record<Channel, string>>({ email: notifyTexts().email, sms: notifyTexts().number, chat: 'URL', webhook: 'URL' });
  const examples: Record<Channel, string> = { email: 'ann@example.com', sms: '+4915112345678', chat: 'https://hooks.slack.com/services/…', webhook: 'https://billing.example.com/palisade' };
</script>

<section class="panel" data-recipients={items.length}>
  <header><h2>{notifyTexts().recipients}</h2><AddChat {setup} {again} /><Do scope="admin" onclick={() => edit()}><Icon name="plus" />{notifyTexts().addRecipient}</Do></header>
  {#if items.length}
    <div class="scroll"><table class="cards">
      <thead><tr><th>{t().access.name}</th><th>{notifyTexts().address}</th><th>{t().user.language}</th><th><span class="sr">{t().common.actions}</span></th></tr></thead>
      <tbody>{#each items as r (r.id)}
        <tr>
          <td data-label={t().access.name}><strong><Name text={r.id} max={40} /></strong>{#if r.account}&nbsp;<span class="badge" title={recipientTexts().account}><AccountName id={r.account} /></span>{/if}</td>
          <td data-label={notifyTexts().address}><span><Icon name={channelIcons[r.channel]} /> <Name text={r.address} max={80} /></span></td>
          <td data-label={t().user.language}>{languages[r.language as keyof typeof languages] ?? languages.en}</td>
          <td class="actions">
            <Do look="small" busy={testing === r.id} label={`${notifyTexts().test} ${r.id}`} onclick={() => void test(r)}>{notifyTexts().test}</Do>
            <Do look="small" scope="admin" label={`${t().common.edit} ${r.id}`} onclick={() => edit(r)}><Icon name="edit" />{t().common.edit}</Do>
            <Do look="small" scope="admin" label={`${t().common.delete} ${r.id}`} onclick={() => (gone = r)}><Icon name="trash" />{t().common.delete}</Do>
          </td>
        </tr>
      {/each}</tbody>
    </table></div>
  {:else}<Empty icon="user" title={notifyTexts().noRecipients}>{notifyTexts().noRecipientsMore}</Empty>{/if}
</section>
{#if form}
  <Ask title={known ? visible(form.id, 40) : notifyTexts().addRecipient} word={t().common.save} run={save} onclose={() => (form = null)}>
    {#if !known}<div class="field"><label for="n-id">{t().access.name}</label><input id="n-id" type="text" maxlength="64" autocomplete="off" placeholder="ann" bind:value={form.id} /><span class="hint">{notifyTexts().idHint}</span></div>{/if}
    <fieldset class="field">
      <legend class="label">{notifyTexts().channel}</legend>
      <div class="seg">{#each channels as c (c)}<label><input type="radio" name="channel" value={c} bind:group={form.channel} /><span><Icon name={channelIcons[c]} />{notifyTexts().channels[c]}</span></label>{/each}</div>
    </fieldset>
    <div class="field"><label for="n-address">{labels[form.channel]}</label><input id="n-address" type="text" maxlength="2000" autocomplete="off" placeholder={examples[form.channel]} bind:value={form.address} /></div>
    {#if form.channel === 'webhook'}
      <div class="field"><label for="n-secret">{notifyTexts().secret}</label><input id="n-secret" type="password" maxlength="255" autocomplete="new-password" placeholder="whsec_…" bind:value={form.secret} /><span class="hint">{known ? notifyTexts().secretStays : notifyTexts().secretHint}</span></div>
    {:else}
      <div class="field"><label for="n-lang">{t().user.language}</label><select id="n-lang" bind:value={form.language}>{#each Object.entries(languages) as [id, name] (id)}<option value={id}>{name}</option>{/each}</select></div>
    {/if}
    <div class="field"><label for="n-zone">{notifyTexts().zone}</label><input id="n-zone" type="text" maxlength="64" autocomplete="off" placeholder="Europe/Moscow" bind:value={form.time_zone} /><span class="hint">{notifyTexts().zoneHint}</span></div>
    <div class="field">
      <label for="n-account">{recipientTexts().account}</label>
      <input id="n-account" type="text" maxlength="100" autocomplete="off" bind:value={form.account} />
      <span class="hint">{recipientTexts().accountHint}</span>
    </div>
  </Ask>
{:else if gone}
  <Ask title={t().common.deleteTitle(visible(gone.id, 40))} word={t().common.delete} danger run={() => send('DELETE', path('notify', 'recipients', gone!.id)).then(again)} onclose={() => (gone = null)}><p>{notifyTexts().deleteRecipient}</p></Ask>
{/if}
