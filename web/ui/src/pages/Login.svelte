<script lang="ts">
  import { tick } from 'svelte';
  import { ApiError, get, send } from '../lib/api';
  import { language, languages, t, type Lang } from '../lib/i18n.svelte';
  import { fleet } from '../lib/state.svelte';
  import type { Whoami } from '../lib/types';
  import Problem from '../components/common/Problem.svelte';

  let user = $state('');
  let password = $state('');
  let code = $state('');
  /** The password was right, and a one-time code is missing. */
  let coded = $state(false);
  let error = $state.raw<unknown>(null);
  let busy = $state(false);
  let oidc = $state(false);

  $effect(() => {
    document.title = `${t().login.title} · Palisade`;
    // Without an answer, the page offers no login by an identity provider.
    get<{ oidc?: boolean }>('/v1/login').then((l) => (oidc = l?.oidc === true), () => {});
  });

  async function login(e: SubmitEvent) {
    e.preventDefault();
    if (busy) return;
    busy = true;
    error = null;
    try {
      await send<Whoami>('POST', '/v1/login', { user, password, ...(coded ? { code } : {}) });
      password = code = '';
      await fleet.begin();
      if (fleet.login === 'out') error = t().login.cookie;
    } catch (x) {
      if (x instanceof ApiError && x.code === 'code_required') coded = true;
      else error = x;
      code = '';
      await tick();
      document.getElementById(coded ? 'code' : 'password')?.focus();
    }
    busy = false;
  }
</script>

<!-- The user may have logged in on another node's page, which shares the cookie. -->
<svelte:window onfocus={() => fleet.pageOwner && oidc && void fleet.begin()} />

<main class="login" id="main">
  <form class="panel" onsubmit={login}>
    <div class="head"><svg viewBox="0 0 32 32" aria-hidden="true"><path fill="currentColor" d="M4 27V11l4-5 4 5v16zm8.500 0V8l4-5 4 5v19zm8.500 0V11l4-5 4 5v16z" /></svg><h1>Palisade</h1></div>
    <p class="muted">{t().login.where(location.host)}</p>
    {#if fleet.pageOwner}<p class="notice" role="status" data-expired>{t().login.expired}</p>{/if}
    {#if error}<Problem {error} advice={!(error instanceof ApiError && (error.code === 'no_quorum' || (coded && error.code === 'login_refused')))} />{/if}
    <div class="field"><label for="user">{t().login.user}</label><!-- svelte-ignore a11y_autofocus --><input id="user" name="username" type="text" autocomplete="username" autocapitalize="none" spellcheck="false" required maxlength="64" autofocus bind:value={user} oninput={() => (coded = false)} /></div>
    <div class="field"><label for="password">{t().login.password}</label><input id="password" name="password" type="password" autocomplete="current-password" required maxlength="1024" bind:value={password} /></div>
    {#if coded}<div class="field"><label for="code">{t().codes.code}</label><input id="code" name="code" type="text" inputmode="text" autocomplete="one-time-code" autocapitalize="none" spellcheck="false" required maxlength="64" bind:value={code} /><span class="hint">{t().codes.orRecovery}</span></div>{/if}
    <button class="btn main" type="submit" aria-busy={busy}>{busy ? t().login.busy : t().login.go}</button>
    <!-- Leaving this tab for the provider would lose the forms. -->
    {#if oidc}<a class="btn" href="/v1/login/oidc" target={fleet.pageOwner ? '_blank' : undefined}>{t().login.oidc}</a>{/if}
    <p class="small muted">{t().login.first} <code>palisade user add NAME --role admin</code></p>
    <div class="row small langs">{#each Object.entries(languages) as [k, v] (k)}<button type="button" class="btn quiet small" aria-pressed={language.lang === k} onclick={() => void language.set(k as Lang).catch(() => {})} lang={k}>{v}</button>{/each}</div>
  </form>
</main>

<style>
  .login { min-height: 100vh; display: grid; place-items: center; padding: 16px; }
  form { width: min(380px, 100%); padding: 28px; display: flex; flex-direction: column; gap: 14px; box-shadow: var(--shadow); }
  .head { display: flex; align-items: center; gap: 12px; }
  .head svg { width: 34px; height: 34px; color: var(--accent); }
  form > .btn { min-height: 38px; }
  .langs { justify-content: center; }
  [aria-pressed='true'] { color: var(--accent); }
</style>
