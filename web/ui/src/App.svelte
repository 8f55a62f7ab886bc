<script lang="ts">
  import { onMount } from 'svelte';
  import Alarm from './components/layout/Alarm.svelte';
  import Banners from './components/layout/Banners.svelte';
  import BlockDialog from './components/blockDialog/BlockDialog.svelte';
  import ConfirmLeave from './components/forms/ConfirmLeave.svelte';
  import Detachable from './components/layout/Detachable.svelte';
  import Header from './components/layout/Header.svelte';
  import Later from './components/common/Later.svelte';
  import Keys from './components/layout/Keys.svelte';
  import Loading from './components/common/Loading.svelte';
  import Problem from './components/common/Problem.svelte';
  import Rail from './components/layout/Rail.svelte';
  import Siblings from './components/layout/Siblings.svelte';
  import Toasts from './components/layout/Toasts.svelte';
  import { language, t } from './lib/i18n.svelte';
  import { alarm } from './lib/alarm.svelte';
  import { later } from './lib/later';
  import { pageOf, title } from './lib/pages';
  import { router } from './lib/router.svelte';
  import { fleet } from './lib/state.svelte';
  import { ui } from './lib/ui.svelte';
  import { unsaved } from './lib/unsaved.svelte';
  import Login from './pages/Login.svelte';

  onMount(() => {
    void language.begin().then(() => fleet.begin());
  });

  // Dialogs and messages belong to one user. This runs before the next user's page is drawn.
  $effect.pre(() => {
    void fleet.pageOwner;
    ui.block = ui.lift = ui.response = null;
    ui.toasts = [];
  });

  // All tabs share the session's cookie, so a login in one of them restores or discards the pages of the others.
  const logins = new BroadcastChannel('logins');
  logins.onmessage = (e) => {
    if (fleet.pageOwner && (fleet.login !== 'in' || e.data !== fleet.pageOwner)) void fleet.begin();
  };
  $effect(() => {
    if (fleet.login === 'in') logins.postMessage(fleet.pageOwner);
  });

  const page = $derived(pageOf([...unsaved][0]?.parts ?? router.parts));
  const Page = $derived(page.component);
  $effect(() => {
    if (fleet.login === 'out') return; // the login form has its own title
    document.title = `${alarm.open.length ? `(${alarm.open.length}) ` : ''}${title(page.nav)} · Palisade`;
  });
</script>

{#if fleet.login === 'out'}
  <Login />
{:else if fleet.login === 'setup'}
  <Later load={later.setup} />
{:else if fleet.login === 'unknown'}
  <main class="page-main">
    {#if fleet.loadError}<Problem error={fleet.loadError} again={() => { fleet.loadError = null; void fleet.begin(); }} />{:else}<Loading />{/if}
  </main>
{/if}
{#if fleet.pageOwner}
  {#key fleet.pageOwner}
    <Detachable detached={fleet.login !== 'in'}>
      <a class="skip" href="#main" onclick={(e) => { e.preventDefault(); document.getElementById('main')?.focus(); }}>{t().nav.skip}</a>
      <div class="shell">
        <Header />
        <Rail page={page.nav} />
        <main class="page-main" class:old={fleet.link === 'lost'} id="main" tabindex="-1">
          <Banners />
          {#if router.query.get('problem')}<Later load={later.problems} code={router.query.get('problem')} />{/if}
          {#if !page.props['id']}<Siblings page={page.nav} />{/if}
          {#key page.key}<Page {...page.props} />{/key}
        </main>
      </div>
      {#if ui.block}<BlockDialog {...ui.block} onclose={() => (ui.block = null)} />{/if}
      {#if ui.lift}{#key ui.lift.id}<Later load={later.unblock} {...ui.lift} onclose={() => (ui.lift = null)} />{/key}{/if}
      {#if ui.response}<Later load={later.response} response={ui.response} onclose={() => (ui.response = null)} />{/if}
      {#if fleet.login === 'in'}
        {#if fleet.sees('viewer')}<Alarm />{/if}
        <Keys />
      {/if}
      <ConfirmLeave />
      <Toasts />
    </Detachable>
  {/key}
{:else}<Toasts />{/if}
