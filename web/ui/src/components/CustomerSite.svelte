<script lang="ts">
  // Where customers reach their pages, and under which name.
  import { get, send } from '../lib/api';
  import { t } from '../lib/i18n.svelte';
  import { Live } from '../lib/live.svelte';
  import { fleet } from '../lib/state.svelte';
  import type { Site } from '../lib/types';
  import Ask from './Ask.svelte';
  import Do from './Do.svelte';
  import Name from './Name.svelte';
  import Problem from './Problem.svelte';
  const texts = $derived(t().customer);
  const live = new Live((signal) => get<Site>('/v1/customer-site', undefined, { signal }), { since: () => fleet.rev.objects });
  const site = $derived(live.value);
  let form = $state<Site | null>(null);
  const save = (key: string) => send('PUT', '/v1/customer-site', { ...form, valid_days: form?.valid_days || undefined }, { key }).then(() => live.soon());
</script>

<section class="panel" data-customer-site>
  <header><h2>{texts.site}</h2>{#if site}<Do scope="admin" label={`${t().blocks.times}: ${texts.site}`} onclick={() => (form = { ...site })}>{t().blocks.times}</Do>{/if}</header>
  {#if live.error}<div class="body"><Problem error={live.error} /></div>{/if}
  {#if site?.url}
    <dl class="facts body">
      <dt>URL</dt><dd><Name text={site.url} max={200} mono /></dd>
      <dt>{texts.name}</dt><dd><Name text={site.name} max={200} /></dd>
      {#if site.contact}<dt>{texts.contact}</dt><dd><Name text={site.contact} max={400} /></dd>{/if}
      {#if site.valid_days}<dt>{texts.days}</dt><dd>{site.valid_days}</dd>{/if}
    </dl>
  {:else if site}<p class="muted body">{texts.noSite}</p>{/if}
</section>
{#if form}
  <Ask title={texts.site} word={t().common.save} run={save} onclose={() => (form = null)}>
    <div class="field"><label for="c-url">URL</label><input id="c-url" type="url" placeholder="https://status.example.net" bind:value={form.url} /><span class="hint">{texts.urlHint}</span></div>
    <div class="field"><label for="c-name">{texts.name}</label><input id="c-name" type="text" bind:value={form.name} /></div>
    <div class="field"><label for="c-contact">{texts.contact}</label><input id="c-contact" type="text" bind:value={form.contact} /></div>
    <div class="field"><label for="c-days">{texts.days}</label><input id="c-days" type="number" min="1" bind:value={form.valid_days} /></div>
  </Ask>
{/if}
