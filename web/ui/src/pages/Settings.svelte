<script lang="ts">
  // The fleet's settings, grouped by task. ?section=ID scrolls to a group or a section.
  import ProtectedPanel from '../components/protected/ProtectedPanel.svelte';
  import RecipesPanel from '../components/blocks/RecipesPanel.svelte';
  import SpoofingOverview from '../features/antispoof/Overview.svelte';
  import { Resource } from '../features/settings/resource';
  import SectionForm from '../features/settings/SectionForm.svelte';
  import { sections } from '../features/settings/sections';
  import { settingsTexts } from '../features/settings/texts';
  import { t } from '../lib/i18n.svelte';
  import { router } from '../lib/router.svelte';
  import { fleet } from '../lib/state.svelte';
  const settings = new Resource('/v1/settings', 'document', () => fleet.rev.settings);
  const site = new Resource('/v1/customer-site', 'document');
  const successors = new Resource('/v1/successors', 'fields');
  const upgrade = new Resource('/v1/upgrade', 'fields');
  const forms = $derived(sections());
  const groups = $derived(settingsTexts().groups);
  const loaded = $derived([settings, site, successors, upgrade].every((r) => r.value));
  const scrollTo = (id: string) => document.querySelector(`[data-section="${CSS.escape(id)}"]`)?.scrollIntoView();
  $effect(() => {
    const wanted = router.query.get('section');
    if (loaded && wanted) scrollTo(wanted);
  });
</script>

{#snippet heading(id: keyof typeof groups)}<h2 class="group" data-section={id}>{groups[id]}</h2>{/snippet}

<div class="page">
  <div class="title"><h1>{t().nav.settings}</h1></div>
  <div class="layout">
    <nav aria-label={settingsTexts().contents}>
      {#each Object.entries(groups) as [id, name] (id)}<a href="/settings?section={id}" onclick={() => scrollTo(id)}>{name}</a>{/each}
    </nav>
    <div class="page">
      {@render heading('blocking')}
      <SectionForm section={forms.limits} resource={settings} />
      <div data-section="protected"><ProtectedPanel /></div>
      <SectionForm section={forms.grace} resource={settings} />
      <RecipesPanel />
      {@render heading('customers')}
      <SectionForm section={forms.site} resource={site} />
      <SectionForm section={forms.suspension} resource={settings} />
      {@render heading('vms')}
      <SectionForm section={forms.reinstalls} resource={successors} />
      <SectionForm section={forms.deleted} resource={settings} />
      {@render heading('security')}
      <SectionForm section={forms.sessions} resource={settings} />
      <SectionForm section={forms.spoofing} resource={settings} />
      <SpoofingOverview />
      {@render heading('cluster')}
      <SectionForm section={forms.voters} resource={settings} />
      <SectionForm section={forms.upgrades} resource={upgrade} />
    </div>
  </div>
</div>

<style>
  .layout {
    display: grid;
    grid-template-columns: 170px minmax(0, 760px);
    gap: 14px 24px;
    align-items: start;
  }
  nav {
    position: sticky;
    top: calc(var(--head) + 14px);
    display: flex;
    flex-flow: column wrap;
    gap: 4px 18px;
  }
  nav a {
    padding-block: 4px;
  }
  .group {
    font-size: 1.2rem;
  }
  .group:not(:first-child) {
    margin-top: 18px;
  }
  @media (max-width: 1000px) {
    .layout {
      grid-template-columns: minmax(0, 1fr);
    }
    nav {
      position: static;
      flex-direction: row;
    }
  }
</style>
