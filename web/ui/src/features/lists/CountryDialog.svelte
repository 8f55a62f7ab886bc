<script lang="ts">
  // Blocks a country. The feed is loaded first, so that the user sees what it leaves out before anything is blocked.
  import { onDestroy } from 'svelte';
  import Dialog from '../../components/forms/Dialog.svelte';
  import Do from '../../components/forms/Do.svelte';
  import Problem from '../../components/common/Problem.svelte';
  import Said from '../../components/common/Said.svelte';
  import { ApiError, FormError, get, newKey, path, send } from '../../lib/api';
  import { language, t } from '../../lib/i18n.svelte';
  import { Live } from '../../lib/live.svelte';
  import { href, router } from '../../lib/router.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { num } from '../../lib/text';
  import type { List, Target } from '../../lib/types';
  import { keepListOut, trafficTo } from '../filters/block';
  import ForWhom from '../filters/ForWhom.svelte';
  import { filterTexts } from '../filters/texts';
  import { findList } from './block';
  import { countries, countryFeed } from './countries';
  import NewOnlyChoice from './NewOnlyChoice.svelte';
  import { countryTexts, pageTexts } from './texts';
  let { onclose }: { onclose: () => void } = $props();
  const listTexts = $derived(pageTexts());
  const texts = $derived(countryTexts());
  const choices = $derived(countries(language.lang));
  const id = $props.id();
  let name = $state('');
  let url = $state('');
  let newOnly = $state(true);
  let forAll = $state(true);
  let customer = $state.raw<Target>();
  const target = $derived(forAll ? { all_vms: true } : customer && trafficTo(customer));
  let busy = $state(false);
  let error = $state.raw<unknown>(null);
  let key = newKey();

  let created = ''; // the list that this dialog has made, even if the answer was lost
  let saved = $state.raw<{ name: string; url: string; staleCheck?: string } | null>(null);
  const live = new Live(async (signal) => (saved ? await get<List>(path('lists', saved.name), undefined, { signal }) : null), {
    since: () => fleet.rev.lists,
    everyMs: 1000, // the outcome of a load causes no event
  });
  const unedited = $derived(saved?.name === name.trim() && saved.url === url.trim());
  const checkedAt = $derived(live.value?.source?.checked_at);
  const loaded = $derived(unedited && live.value?.name === saved?.name && checkedAt && checkedAt !== saved?.staleCheck ? live.value : null);

  function choose(code: string) {
    name = `country-${code}`;
    url = countryFeed(code);
  }

  /** Deletes the list that this dialog has made. The fleet refuses that if a block uses the list. */
  async function discard() {
    saved = null;
    try {
      if (created) await send('DELETE', path('lists', created), undefined, { keepalive: true });
    } catch (e) {
      if (!(e instanceof ApiError && e.status === 404)) throw e;
    }
    created = '';
  }

  async function load() {
    const feed = { name: name.trim(), url: url.trim(), staleCheck: checkedAt };
    await discard();
    const old = await findList(feed.name);
    if (old) {
      // The same feed may be blocked for another customer, or be left from a browser that has crashed. It is used, but never deleted.
      if (old.source?.url !== feed.url || !old.source.outside_only) throw new FormError(listTexts.feed.nameTaken, 'name');
      saved = { name: feed.name, url: feed.url };
      return;
    }
    created = feed.name;
    await send('PUT', path('lists', feed.name, 'source'), { url: feed.url, interval: '24h', outside_only: true });
    saved = feed;
  }

  async function block(list: List, target: Target) {
    await keepListOut(target, list.name, newOnly, key);
    created = '';
    onclose();
    router.go(href('lists', list.name));
  }

  async function submit(event: SubmitEvent) {
    event.preventDefault();
    if (busy || !target || (unedited && !loaded)) return;
    busy = true;
    error = null;
    try {
      await (loaded?.size ? block(loaded, target) : load());
    } catch (e) {
      error = e;
      if (e instanceof ApiError && e.status >= 400 && e.status < 500) key = newKey();
    }
    busy = false;
  }

  function cancel() {
    if (!busy) onclose();
  }

  // A list that stays all the same is shown on the page behind this dialog, and has no effect without a block.
  const leave = () => void discard().catch(() => undefined);
  onDestroy(leave);
</script>

<svelte:window onpagehide={leave} />

<Dialog title={listTexts.blockCountry} onclose={cancel}>
  <form class="stack" {id} onsubmit={submit}>
    <div class="field">
      <label for="country">{texts.country}</label>
      <select id="country" required onchange={(e) => choose(e.currentTarget.value)}>
        <option value="" disabled selected>{texts.choose}</option>
        {#each choices as country (country.code)}<option value={country.code}>{country.name}</option>{/each}
      </select>
    </div>
    <ForWhom bind:all={forAll} bind:customer />
    <p class="notice warn">{texts.consequences} {texts.certificates}</p>
    <div class="field">
      <label for="country-name">{listTexts.name}</label>
      <input id="country-name" type="text" required maxlength="64" bind:value={name} />
    </div>
    <div class="field">
      <label for="country-url">URL</label>
      <input id="country-url" type="url" required maxlength="2048" bind:value={url} />
      <span class="hint">{texts.source}</span>
    </div>
    <NewOnlyChoice bind:checked={newOnly} />
    <div role="status">
      {#if loaded}
        <p class="notice" class:bad={!loaded.size} class:warn={loaded.size && loaded.source?.last_error} data-loaded>
          <span>
            <strong>{loaded.size ? texts.loaded(num(loaded.size, language.lang)) : texts.failed}</strong>
            {#if loaded.source?.last_error}<Said text={loaded.source.last_error} max={800} />{/if}
          </span>
        </p>
      {:else if unedited}
        <p class="muted">{listTexts.feed.waiting}</p>
      {/if}
    </div>
    {#if error || live.error}<Problem error={error ?? live.error} />{/if}
  </form>
  {#snippet footer()}
    <button type="button" class="btn" onclick={cancel}>{t().common.cancel}</button>
    <Do scope="admin" look="main" why={target ? '' : filterTexts().needCustomer} busy={busy || (unedited && !loaded)} form={id}>
      {loaded?.size ? t().block.open : listTexts.look}
    </Do>
  {/snippet}
</Dialog>
