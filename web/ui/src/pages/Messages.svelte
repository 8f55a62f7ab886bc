<script lang="ts">
  // Which events are sent to whom by e-mail, SMS, chat and webhook, and whether each message was delivered.
  import Icon from '../components/common/Icon.svelte';
  import Loading from '../components/common/Loading.svelte';
  import CustomerMail from '../components/notify/CustomerMail.svelte';
  import FirstSteps from '../components/notify/FirstSteps.svelte';
  import Gateways from '../components/notify/Gateways.svelte';
  import Messages from '../components/notify/Messages.svelte';
  import Recipients from '../components/notify/Recipients.svelte';
  import Rules from '../components/notify/Rules.svelte';
  import Problem from '../components/common/Problem.svelte';
  import { get } from '../lib/api';
  import { t } from '../lib/i18n.svelte';
  import { Live } from '../lib/live.svelte';
  import type { Setup } from '../lib/types';
  import { fleet } from '../lib/state.svelte';
  import { notifyTexts } from '../texts/notify';
  const live = new Live((signal) => get<Setup>('/v1/notify', undefined, { signal }), { since: () => fleet.rev.objects });
  const setup = $derived(live.value);
  const again = () => live.soon();
  /** What is still missing before all messages can be sent. */
  const missing = $derived.by(() => {
    if (!setup) return [];
    const x = notifyTexts().missing;
    const lacks = (channel: 'email' | 'sms') => setup.recipients.some((r) => r.channel === channel) && !setup.gateways.some((g) => /^smtp/.test(g.url) === (channel === 'email'));
    return [...(setup.recipients.length ? [] : [x.recipient]), ...(lacks('email') ? [x.email] : []), ...(lacks('sms') ? [x.sms] : []), ...(setup.rules.length ? [] : [x.rule])];
  });
</script>

<div class="page">
  <div class="title"><h1>{t().nav.messages}</h1></div>
  {#if live.error}<Problem error={live.error} {again} />{/if}
  {#if !setup}{#if !live.error}<Loading />{/if}
  {:else}
    {#if missing.length}<div class="notice warn" data-missing={missing.length}><Icon name="warn" /><div><strong>{setup.rules.length ? notifyTexts().notAll : notifyTexts().nobody}</strong> {notifyTexts().toDo}<ul>{#each missing as m (m)}<li>{m}</li>{/each}</ul></div></div>{/if}
    {#if !setup.rules.length && fleet.sees('admin')}<FirstSteps {setup} {again} />{/if}
    <Messages />
    <Rules items={setup.rules} recipients={setup.recipients} revisions={setup.revisions ?? {}} {again} />
    <Recipients {setup} {again} />
    <CustomerMail />
    <Gateways items={setup.gateways} revisions={setup.revisions ?? {}} {again} />
  {/if}
</div>
