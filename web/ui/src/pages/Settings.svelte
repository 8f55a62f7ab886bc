<script lang="ts">
  // The settings of the fleet, its saved recipes, and its protected prefixes and VMs.
  import { untrack } from 'svelte';
  import Automatic from '../components/Automatic.svelte';
  import CustomerSite from '../components/CustomerSite.svelte';
  import Do from '../components/Do.svelte';
  import Guards from '../components/Guards.svelte';
  import RecipesPanel from '../components/RecipesPanel.svelte';
  import Loading from '../components/Loading.svelte';
  import Problem from '../components/Problem.svelte';
  import SpoofingOverview from '../features/antispoof/Overview.svelte';
  import { get, send } from '../lib/api';
  import { t } from '../lib/i18n.svelte';
  import { fleet } from '../lib/state.svelte';
  import { briefDuration } from '../lib/time';
  import { ui } from '../lib/ui.svelte';

  interface Settings {
    max_vms: number;
    max_addresses: number;
    redirect: { title: string; text: string; link: string };
    voters?: number;
    replace_voter_after?: string;
    source_guard?: 'on' | 'off' | 'report';
    forget_vms_after?: string;
    /** Percent. */
    min_list_share?: number;
    billing_grace?: string;
    operator_grace?: string;
    session_idle?: string;
    session_lifetime?: string;
    admin_codes?: 'on' | 'off';
    revision: number;
  }

  let stored = $state.raw<Settings | null>(null);
  let s = $state<Settings | null>(null);
  let error = $state.raw<unknown>(null);
  let busy = $state(false);
  const changed = $derived(s && stored && JSON.stringify(s) !== JSON.stringify(stored));
  function brief(x: Settings): Settings {
    const out = { ...x };
    for (const k of ['replace_voter_after', 'forget_vms_after', 'billing_grace', 'operator_grace', 'session_idle', 'session_lifetime'] as const) if (x[k]) out[k] = briefDuration(x[k]);
    return out;
  }
  async function load() {
    const before = JSON.stringify(s);
    try {
      const loaded = brief(await get<Settings>('/v1/settings'));
      if (changed && JSON.stringify(s) !== before) return; // somebody has typed meanwhile
      stored = loaded;
      s = structuredClone(stored);
      error = null;
    } catch (e) {
      error = e;
    }
  }
  $effect(() => {
    void fleet.rev.settings;
    untrack(() => { // load reads the form and then replaces it, which must not run this effect again
      if (!changed) void load(); // unsaved changes are kept, but saving them is refused, because the settings have a newer revision
    });
  });
  async function save() {
    if (!s || !stored) return;
    busy = true;
    error = null;
    try {
      const { revision, ...body } = $state.snapshot(s);
      stored = brief(await send<Settings>('PUT', '/v1/settings', body, { revision }));
      s = structuredClone(stored);
      ui.say(t().settings.saved);
    } catch (e) {
      error = e;
    }
    busy = false;
  }
  const mine = $derived(fleet.sees('admin'));
</script>

<div class="page">
  <div class="title"><h1>{t().nav.settings}</h1></div>
  {#if !s}{#if error}<Problem {error} again={() => void load()} />{:else}<Loading />{/if}
  {:else}
    <div class="cols">
      <section class="panel">
        <header><h2>{t().settings.limits}</h2></header>
        <div class="body stack">
          <p class="muted">{t().settings.limitsMore}</p>
          <div class="field"><label for="s-vms">{t().settings.maxVMs}</label><input id="s-vms" type="number" min="1" disabled={!mine} bind:value={s.max_vms} /></div>
          <div class="field"><label for="s-addr">{t().settings.maxAddresses}</label><input id="s-addr" type="number" min="1" disabled={!mine} bind:value={s.max_addresses} /><span class="hint">{t().settings.maxAddressesHint}</span></div>
          <div class="field"><label for="s-share">{t().settings.listShare}</label><input id="s-share" type="number" min="1" max="100" disabled={!mine} bind:value={s.min_list_share} /><span class="hint">{t().settings.listShareHint}</span></div>
          <div class="field"><label for="s-voters">{t().settings.voters}</label><select id="s-voters" disabled={!mine} bind:value={s.voters}>{#each [1, 3, 5, 7] as v (v)}<option value={v}>{v}</option>{/each}</select></div>
          <div class="field"><label for="s-replace">{t().settings.replace}</label><input id="s-replace" type="text" maxlength="32" disabled={!mine} bind:value={s.replace_voter_after} /></div>
          <div class="field"><label for="s-forget">{t().settings.forget}</label><input id="s-forget" type="text" maxlength="32" disabled={!mine} bind:value={s.forget_vms_after} /></div>
          <div class="field"><label for="s-grace">{t().settings.grace}</label><input id="s-grace" type="text" maxlength="32" disabled={!mine} bind:value={s.billing_grace} /><span class="hint">{t().settings.graceHint}</span></div>
          <div class="field">
            <label for="s-operator-grace">{t().unblock.limit}</label>
            <input id="s-operator-grace" type="text" maxlength="32" disabled={!mine} bind:value={s.operator_grace} />
            <span class="hint">{t().unblock.limitHint}</span>
          </div>
          <div class="field"><label for="s-source">{t().source.title}</label><select id="s-source" disabled={!mine} bind:value={s.source_guard}>{#each ['off', 'report', 'on'] as const as c (c)}<option value={c}>{t().source.choices[c]}</option>{/each}</select><span class="hint">{t().source.hint}</span></div>
        </div>
      </section>
      <section class="panel">
        <header><h2>{t().settings.page}</h2></header>
        <div class="body stack">
          <p class="muted">{t().settings.pageMore}</p>
          <div class="field"><label for="s-title">{t().settings.title}</label><input id="s-title" type="text" maxlength="4096" disabled={!mine} bind:value={s.redirect.title} /></div>
          <div class="field"><label for="s-text">{t().settings.text}</label><textarea id="s-text" rows="4" maxlength="4096" disabled={!mine} bind:value={s.redirect.text}></textarea></div>
          <div class="field"><label for="s-link">{t().settings.link}</label><input id="s-link" type="url" maxlength="4096" disabled={!mine} bind:value={s.redirect.link} /></div>
        </div>
      </section>
      <section class="panel">
        <header><h2>{t().settings.logins}</h2></header>
        <div class="body stack">
          <div class="field"><label for="s-idle">{t().settings.idle}</label><input id="s-idle" type="text" maxlength="32" disabled={!mine} bind:value={s.session_idle} /><span class="hint">{t().settings.idleHint}</span></div>
          <div class="field"><label for="s-life">{t().settings.lifetime}</label><input id="s-life" type="text" maxlength="32" disabled={!mine} bind:value={s.session_lifetime} /></div>
          <div class="field"><label for="s-codes">{t().settings.adminCodes}</label><select id="s-codes" disabled={!mine} bind:value={s.admin_codes}>{#each ['off', 'on'] as const as c (c)}<option value={c}>{t().source.choices[c]}</option>{/each}</select></div>
        </div>
      </section>
    </div>
    {#if error}<Problem {error} />{/if}
    {#if mine}<div class="row"><Do look="main" scope="admin" {busy} why={changed ? '' : t().blocks.nothingChanged} onclick={save}>{t().common.save}</Do>{#if changed}<button type="button" class="btn" onclick={() => void load()}>{t().settings.undo}</button>{/if}</div>{/if}
  {/if}
  <SpoofingOverview />
  <Automatic />
  <CustomerSite />
  <RecipesPanel />
  <Guards />
</div>
