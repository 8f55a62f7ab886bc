<script lang="ts">
  // One section of settings. It follows the fleet until the user changes it.
  import Do from '../../components/forms/Do.svelte';
  import Loading from '../../components/common/Loading.svelte';
  import Problem from '../../components/common/Problem.svelte';
  import { t } from '../../lib/i18n.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { ui, whyNot } from '../../lib/ui.svelte';
  import { trackUnsaved } from '../../lib/unsaved.svelte';
  import Control from './Control.svelte';
  import { equal, valuesOf, type Resource, type Values } from './resource';
  import type { Section } from './sections';
  import { settingsTexts } from './texts';
  let { section, resource }: { section: Section; resource: Resource } = $props();
  let draft = $state.raw<{ original: Values; edited: Values } | null>(null);
  let error = $state.raw<unknown>(null);
  let busy = $state(false);
  const stored = $derived(resource.value && valuesOf(section, resource.value));
  const values = $derived(draft?.edited ?? stored);
  trackUnsaved(() => draft && { id: section.id, title: section.title });

  function edit(key: string, value: unknown) {
    const original = draft?.original ?? stored!;
    const edited = { ...values, [key]: value };
    draft = equal(original, edited) ? null : { original, edited };
    error = null;
  }

  async function save(e: SubmitEvent) {
    e.preventDefault();
    if (!draft || busy || whyNot('admin')) return;
    const sent = draft;
    busy = true;
    error = null;
    try {
      const saved = await resource.save(section, sent.original, sent.edited);
      const typedMeanwhile = draft && draft !== sent;
      draft = typedMeanwhile ? { original: valuesOf(section, saved), edited: draft.edited } : null;
      ui.say(t().settings.saved);
    } catch (failure) {
      error = failure;
    }
    busy = false;
  }
</script>

<form class="panel" data-section={section.id} aria-label={section.title} onsubmit={save}>
  <header>
    <h2>{section.title}</h2>
    {#if draft}<span class="badge warn">{settingsTexts().unsaved}</span>{/if}
  </header>
  <div class="body stack">
    <p class="muted">{section.about}</p>
    {#if values}
      <fieldset class="stack" disabled={!fleet.sees('admin')}>
        {#each section.fields as field (field.key)}
          <Control {field} bind:value={() => values[field.key], (value) => edit(field.key, value)} />
        {/each}
      </fieldset>
      {#if error}<Problem {error} />{/if}
      {#if fleet.sees('admin')}
        <div class="row">
          <Do type="submit" look={draft ? 'main' : ''} scope="admin" {busy} obvious why={draft ? '' : t().blocks.nothingChanged}
            >{t().common.save}</Do
          >
          {#if draft}<button type="button" class="btn" onclick={() => (draft = error = null)}>{settingsTexts().discard}</button>{/if}
        </div>
      {/if}
    {:else if resource.error}<Problem error={resource.error} again={() => resource.soon()} />
    {:else}<Loading />{/if}
  </div>
</form>
