<script lang="ts">
  // Sets up one-time codes: an app reads the QR code, which is drawn here, and shows a code; then the recovery codes are shown once.
  import { encode } from 'uqr';
  import { send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { accessTexts } from '../../texts/access';
  import Copy from '../common/Copy.svelte';
  import Loading from '../common/Loading.svelte';
  import Problem from '../common/Problem.svelte';
  /** onsaved is called once the codes are in effect, and ondone once the user has also seen the recovery codes. */
  const { user, onsaved, ondone }: { user: string; onsaved?: () => void; ondone: () => void } = $props();
  let made = $state.raw<{ secret: string; uri: string } | null>(null);
  let recovery = $state.raw<string[]>([]);
  let password = $state('');
  let code = $state('');
  let error = $state.raw<unknown>(null);
  let busy = $state(false);
  const qr = $derived(made && encode(made.uri, { border: 3 }));
  const dark = $derived(qr ? qr.data.flatMap((row, y) => row.flatMap((on, x) => (on ? [`M${x} ${y}h1v1h-1z`] : []))).join('') : '');
  async function begin() {
    error = null;
    try {
      made = await send('POST', '/v1/codes');
    } catch (e) {
      error = e;
    }
  }
  void begin();
  async function confirm(e: SubmitEvent) {
    e.preventDefault();
    if (busy || !made) return;
    busy = true;
    error = null;
    try {
      recovery = (await send<{ recovery: string[] }>('PUT', '/v1/codes', { password, secret: made.secret, code })).recovery;
      password = '';
      onsaved?.();
    } catch (x) {
      error = x;
    }
    busy = false;
  }
</script>

{#if recovery.length}
  <div class="stack">
    <p>{t().codes.recovery}</p>
    <Copy text={recovery.join('\n')} label={t().codes.recoveryTitle} />
    <button type="button" class="btn main" onclick={ondone}>{t().codes.kept}</button>
  </div>
{:else if made && qr}
  <form class="stack" onsubmit={confirm}>
    {#if fleet.who?.codes_since}<p class="notice warn">{accessTexts().replaceCodes}</p>{/if}
    <p>{t().codes.scan}</p>
    <svg class="qr" viewBox="0 0 {qr.size} {qr.size}" role="img" aria-label={t().codes.qr} shape-rendering="crispEdges"><rect width="100%" height="100%" fill="#fff" /><path d={dark} fill="#000" /></svg>
    <Copy text={made.secret} label={t().codes.secret} />
    <input type="text" autocomplete="username" value={user} hidden readonly />
    <div class="field"><label for="code-pw">{t().login.password}</label><input id="code-pw" data-field="password" type="password" autocomplete="current-password" required maxlength="1024" bind:value={password} /></div>
    <div class="field"><label for="code-code">{t().codes.code}</label><input id="code-code" type="text" inputmode="numeric" autocomplete="one-time-code" required maxlength="16" bind:value={code} /></div>
    {#if error}<Problem {error} />{/if}
    <button type="submit" class="btn main" aria-busy={busy}>{t().codes.confirm}</button>
  </form>
{:else if error}<Problem {error} again={() => void begin()} />
{:else}<Loading />{/if}

<style>
  .qr { width: min(220px, 100%); align-self: center; border-radius: 6px; }
</style>
