<script lang="ts">
  // The versions of an app, each earlier one with a button that goes back to it.
  import Ask from '../../components/forms/Ask.svelte';
  import Do from '../../components/forms/Do.svelte';
  import Name from '../../components/common/Name.svelte';
  import Time from '../../components/common/Time.svelte';
  import { path, send } from '../../lib/api';
  import { own } from '../../lib/i18n.svelte';
  import type { AppRequest, AppStatus, AppVersion } from '../../lib/types';
  import { en } from './en';
  import ImageFiles from './ImageFiles.svelte';
  import { dialogTexts } from './texts';
  import { versionTexts } from './versionTexts';
  import { rememberWarnings } from './warnings.svelte';
  let { app }: { app: AppStatus } = $props();
  const texts = $derived(own(en));
  let wanted = $state(0);
  let imageFiles = $state<AppRequest['image_files']>();
  async function goBack(key: string) {
    const body = { version: wanted, image_files: app.volume?.image_files ? undefined : imageFiles };
    rememberWarnings(await send<AppStatus>('POST', path('apps', app.name, 'rollback'), body, { key }));
  }
</script>

{#snippet summary({ changes, image, image_source }: Pick<AppVersion, 'changes' | 'image' | 'image_source'>)}
  {@const x = versionTexts()}
  {@const names = changes?.flatMap((change) => (change === 'other' ? [] : x.changes[change]))}
  <span class="grow small">
    {#if names}{names.length ? x.changed(names.join(', ')) : x.other}{/if}
    {#if !changes || changes.includes('image')}<span class="mono muted"><Name text={image_source ?? image} max={image_source ? 50 : 26} /></span>{/if}
  </span>
{/snippet}

<section class="panel" data-versions>
  <header><h2>{texts.versions}</h2></header>
  <ul>
    <li class="row">
      <strong>{texts.version} {app.version}</strong>
      {@render summary(app)}
      <span class="badge accent">{texts.present}</span>
    </li>
    {#each app.earlier_versions ?? [] as v (v.version)}
      <li class="row">
        <span>{texts.version} {v.version}</span>
        {@render summary(v)}
        {#if v.since}<Time at={v.since} />{/if}
        <Do look="small" label={texts.backTo(v.version)} onclick={() => (wanted = v.version)}>{texts.rollback}</Do>
      </li>
    {/each}
  </ul>
</section>
{#if wanted}
  <Ask title={texts.backTo(wanted)} word={texts.rollback} scope="operator" run={goBack} onclose={() => (wanted = 0)}><p>{texts.rollbackMore} {app.volume ? texts.withVolume : texts.servesOn} {dialogTexts().filesLost}</p>
    {#if app.volume && !app.volume.image_files}<ImageFiles bind:choice={imageFiles} />{/if}
  </Ask>
{/if}

<style>
  li { padding: 7px 14px; border-bottom: 1px solid var(--line); }
  li:last-child { border-bottom: 0; }
</style>
