<script lang="ts">
  import { tick } from 'svelte';
  import { send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { scopeTexts } from '../../texts/scopes';
  import { fleet, logout } from '../../lib/state.svelte';
  import { ui } from '../../lib/ui.svelte';
  import { consequences } from '../../texts/consequences';
  import Ask from '../forms/Ask.svelte';
  import Codes from './Codes.svelte';
  import Dialog from '../forms/Dialog.svelte';
  import Name from '../common/Name.svelte';
  import Time from '../common/Time.svelte';
  import { who as called } from '../../lib/who';
  let changing = $state(false);
  let coding = $state(false);
  let old = $state('');
  let next = $state('');
  const who = $derived(fleet.who);
  async function changePassword() {
    await send('POST', '/v1/password', { old, new: next });
    fleet.loggedOut(); // the change has ended all sessions of the user
    await tick(); // a logout removes the messages
    ui.say(t().codes.loginAgain);
  }
</script>

<section class="panel">
  <header><h2>{t().access.mine}</h2>
    {#if who?.session}
      {#if who.actor.startsWith('user:')}<button type="button" class="btn" onclick={() => { old = next = ''; changing = true; }}>{t().access.password}</button>
        <button type="button" class="btn" onclick={() => (coding = true)}>{t().codes.title}</button>{/if}
      <button type="button" class="btn" onclick={() => void logout(true).catch((e) => ui.fail(e))}>{t().user.everywhere}</button>
    {/if}
  </header>
  <dl class="facts body">
    <dt>{t().access.name}</dt><dd><Name text={called(who?.actor ?? '')} /></dd>
    <dt>{t().user.scope}</dt><dd><strong>{who?.scope}</strong> <span class="muted">{who ? scopeTexts()[who.scope] : ''}</span></dd>
    {#if who?.session}<dt>{t().access.since}</dt><dd><Time at={who.session.created_at} /> · <Name text={who.session.from} /></dd><dt>{t().access.expires}</dt><dd><Time at={who.session.expires_at} relative /></dd>{/if}
    {#if who?.session && who.actor.startsWith('user:')}<dt>{t().codes.title}</dt><dd>{#if who.codes_since}{t().codes.since} <Time at={who.codes_since} />{:else}{t().codes.none}{/if}</dd>{/if}
  </dl>
</section>
{#if coding}
  <Dialog title={t().codes.title} onclose={() => (coding = false)}><Codes user={who?.actor.replace(/^user:/, '') ?? ''} onsaved={() => void fleet.begin()} ondone={() => (coding = false)} /></Dialog>
{/if}
{#if changing}
  <Ask title={t().access.password} word={t().common.save} scope="metrics" run={changePassword} onclose={() => (changing = false)}>
    <!-- Password managers need the user name. -->
    <input type="text" autocomplete="username" value={who?.actor.replace(/^user:/, '')} hidden readonly />
    <div class="field"><label for="pw-old">{t().access.old}</label><input id="pw-old" type="password" autocomplete="current-password" maxlength="1024" bind:value={old} /></div>
    <div class="field"><label for="pw-new">{t().access.new}</label><input id="pw-new" type="password" autocomplete="new-password" minlength="12" maxlength="1024" bind:value={next} /><span class="hint">{t().access.passwordHint}</span></div>
    <p>{consequences().ownSessions}</p>
  </Ask>
{/if}
