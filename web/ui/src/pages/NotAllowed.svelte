<script lang="ts">
  // Shown instead of a page that the user may not open. It lists the pages that the user may open.
  import Empty from '../components/tables/Empty.svelte';
  import Icon from '../components/common/Icon.svelte';
  import { t } from '../lib/i18n.svelte';
  import { mayVisit, places, title } from '../lib/pages';
  import { fleet } from '../lib/state.svelte';
  const scope = $derived(fleet.who?.scope ?? 'metrics');
</script>

<Empty icon="access" title={t().notAllowed.title(scope)}>
  {#await import('../texts/scopes') then { scopeTexts }}<p>{scopeTexts()[scope]}</p>{/await}
  <p class="row links">
    {#if scope === 'metrics'}<a class="btn" href="/metrics"><Icon name="pulse" />/metrics</a>{/if}
    {#each places.filter((p) => mayVisit(p.scope)) as p (p.nav)}<a class="btn" href={p.to}><Icon name={p.icon} />{title(p.nav)}</a>{/each}
  </p>
  {#if scope === 'metrics'}<p>{t().notAllowed.scrape}</p>{/if}
</Empty>

<style>
  .links { justify-content: center; flex-wrap: wrap; margin: 12px 0; }
</style>
