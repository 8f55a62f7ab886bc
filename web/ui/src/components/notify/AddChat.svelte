<script lang="ts">
  // Adds a chat as a recipient and sends a test message. If that arrives, the chat can also get a rule for incidents and problems.
  import { path, send } from '../../lib/api';
  import { language, languages, t } from '../../lib/i18n.svelte';
  import { chatAddress, freeName, services, type Service } from '../../lib/notify';
  import { visible } from '../../lib/text';
  import type { Setup, TestResult } from '../../lib/types';
  import { ui } from '../../lib/ui.svelte';
  import Ask from '../forms/Ask.svelte';
  import Do from '../forms/Do.svelte';
  import Icon from '../common/Icon.svelte';
  import { notifyTexts } from '../../texts/notify';
  let { setup, again }: { setup: Setup; again: () => void } = $props();
  let form = $state<{ service: Service; given: string; chat: string; name: string; made?: string; language: string; alerts: boolean } | null>(null);
  const x = $derived(notifyTexts().chat);
  const open = () => (form = { service: 'slack', given: '', chat: '', name: '', language: language.lang, alerts: true });
  async function save() {
    if (!form) return;
    const f = form;
    f.name = f.name.trim() || freeName(setup, f.service);
    const recipient = { channel: 'chat', address: chatAddress(f.service, f.given, f.chat), language: f.language, time_zone: Intl.DateTimeFormat().resolvedOptions().timeZone };
    const address = path('notify', 'recipients', f.name);
    await send('PUT', address, recipient, { create: f.name !== f.made });
    f.made = f.name;
    try {
      await testAndAddRule(f);
    } catch (e) {
      // A chat that has not worked must not stay, because the form may be cancelled. If it can't be deleted, a second try corrects it.
      await send('DELETE', address).then(() => delete f.made, (failure: unknown) => ui.fail(failure));
      throw e;
    } finally {
      again();
    }
  }
  async function testAndAddRule(f: NonNullable<typeof form>) {
    const outcome = await send<TestResult>('POST', path('notify', 'recipients', f.name, 'test'), undefined, { timeoutMs: 60_000 });
    if (form !== f) throw new Error('cancelled during the test'); // its dialog is closed, so nobody reads this
    if (!outcome.sent) throw notifyTexts().notTested(visible(f.name, 40), visible(outcome.answer, 300));
    if (f.alerts) await send('PUT', path('notify', 'rules', f.name), { events: ['incident', 'problem'], recipients: [f.name] }, { create: true });
    ui.say(notifyTexts().tested(visible(f.name, 40), visible(outcome.answer, 120)));
  }
</script>

<Do scope="admin" onclick={open}><Icon name="chat" />{x.add}</Do>
{#if form}
  <Ask title={x.add} word={x.go} run={save} onclose={() => (form = null)}>
    <div class="field"><label for="c-service">{x.service}</label><select id="c-service" bind:value={form.service}>{#each services as s (s)}<option value={s}>{x.services[s]}</option>{/each}</select></div>
    <div class="field"><label for="c-given">{x.given[form.service]}</label><input id="c-given" type="text" class="mono" maxlength="2000" autocomplete="off" spellcheck="false" placeholder={x.examples[form.service]} bind:value={form.given} /><span class="hint">{x.how[form.service]}</span></div>
    {#if form.service === 'telegram'}
      <div class="field"><label for="c-chat">{x.id}</label><input id="c-chat" type="text" class="mono" maxlength="64" autocomplete="off" placeholder="-1001234567890" bind:value={form.chat} /><span class="hint">{x.idHint}</span></div>
    {/if}
    <div class="field"><label for="c-name">{t().access.name}</label><input id="c-name" type="text" maxlength="64" autocomplete="off" placeholder={freeName(setup, form.service)} bind:value={form.name} /></div>
    <div class="field"><label for="c-lang">{t().user.language}</label><select id="c-lang" bind:value={form.language}>{#each Object.entries(languages) as [id, name] (id)}<option value={id}>{name}</option>{/each}</select></div>
    <label class="check"><input type="checkbox" bind:checked={form.alerts} />{x.alerts}</label>
  </Ask>
{/if}
