<script lang="ts">
  import { alarm } from '../../lib/alarm.svelte';
  import { language, languages, look, t, type Lang, type Theme } from '../../lib/i18n.svelte';
  import { logout, fleet } from '../../lib/state.svelte';
  import { ui } from '../../lib/ui.svelte';
  import { unsaved } from '../../lib/unsaved.svelte';
  import Do from '../forms/Do.svelte';
  import FleetPill from './FleetPill.svelte';
  import Icon from '../common/Icon.svelte';
  import Name from '../common/Name.svelte';
  import Search from './Search.svelte';
  import { who } from '../../lib/who';

  let menu: HTMLDetailsElement | undefined = $state();
  const themes: Theme[] = ['auto', 'light', 'dark'];
  const themeIcon = { auto: 'auto', light: 'sun', dark: 'moon' } as const;
  const next = $derived(themes[(themes.indexOf(look.theme) + 1) % 3]!);

  async function leave(everywhere: boolean) {
    if (unsaved.size && !confirm(t().unsaved.title)) return;
    try {
      await logout(everywhere);
    } catch (e) {
      ui.fail(e);
    }
  }
  async function call(box: HTMLInputElement) {
    if (!(await alarm.want(box.checked))) ui.say(t().alarm.refused, 'bad');
    box.checked = alarm.wanted;
  }
  function outside(e: Event) {
    if (menu?.open && e.target instanceof Node && !menu.contains(e.target)) menu.open = false;
  }
</script>

<svelte:document onclick={outside} onkeydown={(e) => { if (e.key === 'Escape' && menu?.open) { menu.open = false; menu.querySelector('summary')?.focus(); } }} />

<header class="top">
  <a class="brand" href="/" aria-label="Palisade"><svg viewBox="0 0 32 32" aria-hidden="true"><path fill="currentColor" d="M4 27V11l4-5 4 5v16zm8.500 0V8l4-5 4 5v19zm8.500 0V11l4-5 4 5v16z" /></svg><span>Palisade</span></a>
  {#if fleet.who?.scope !== 'metrics'}<Search />{/if}
  <div class="state"><FleetPill /></div>
  <Do scope={fleet.blockScope} label={t().block.open} onclick={() => ui.blockSubject()}><Icon name="ban" /><span class="word">{t().block.open}</span></Do>
  <button type="button" class="btn quiet icon-only wide" onclick={() => look.set(next)} aria-label={t().theme.change(t().theme[look.theme], t().theme[next])} title={t().theme.change(t().theme[look.theme], t().theme[next])}><Icon name={themeIcon[look.theme]} /></button>
  <details class="menu" bind:this={menu}>
    <summary class="btn quiet"><Icon name="user" /><span class="sr">{t().user.menu}</span><span class="who"><Name text={fleet.who?.session?.display_name ?? who(fleet.who?.actor ?? '')} max={16} /></span></summary>
    <div class="drop">
      <p><strong><Name text={who(fleet.who?.actor ?? '')} /></strong><br /><span class="muted">{t().user.scope}: {fleet.who?.scope}</span></p>
      <div class="field">
        <label for="lang">{t().user.language}</label>
        <select id="lang" value={language.lang} onchange={(e) => void language.set(e.currentTarget.value as Lang).catch(ui.fail)}>
          {#each Object.entries(languages) as [k, v] (k)}<option value={k}>{v}</option>{/each}
        </select>
      </div>
      <div class="field">
        <label for="theme">{t().theme.label}</label>
        <select id="theme" value={look.theme} onchange={(e) => look.set(e.currentTarget.value as Theme)}>
          {#each themes as x (x)}<option value={x}>{t().theme[x]}</option>{/each}
        </select>
      </div>
      {#if fleet.sees('viewer')}<label class="check"><input type="checkbox" checked={alarm.wanted} onchange={(e) => void call(e.currentTarget)} />{t().alarm.want}</label>{/if}
      <a class="btn quiet" href="/access" onclick={() => { if (menu) menu.open = false; }}><Icon name="access" />{t().user.mine}</a>
      {#if fleet.who?.session}
        <button type="button" class="btn quiet" onclick={() => leave(false)}><Icon name="out" />{t().user.logout}</button>
        <button type="button" class="btn quiet" onclick={() => leave(true)}><Icon name="out" />{t().user.everywhere}</button>
      {/if}
    </div>
  </details>
</header>

<style>
  .state { min-width: 0; margin-left: auto; }
  .menu { position: relative; }
  summary { list-style: none; }
  summary::-webkit-details-marker { display: none; }
  .drop { position: absolute; right: 0; top: calc(100% + 6px); width: 250px; padding: 14px; display: flex; flex-direction: column; gap: 10px; background: var(--surface); border: 1px solid var(--line); border-radius: var(--radius); box-shadow: var(--shadow); z-index: 30; }
  .drop .btn { justify-content: flex-start; }
  @media (max-width: 900px) { .who { display: none; } }
  @media (max-width: 640px) { .word, .wide { display: none; } .top > :global(.btn) { min-width: 38px; padding: 4px; } }
</style>
