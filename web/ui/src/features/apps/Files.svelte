<script lang="ts">
  // Adds, replaces and removes the read-only files of an app.
  import Name from '../../components/common/Name.svelte';
  import Ask from '../../components/forms/Ask.svelte';
  import { path, send } from '../../lib/api';
  import { own, t } from '../../lib/i18n.svelte';
  import type { AppRequest, AppStatus } from '../../lib/types';
  import { en } from './en';
  import FileFields from './FileFields.svelte';
  import { filesProblem, readFiles, type ChosenFile } from './files';
  import { dialogTexts } from './texts';
  let { app, onclose }: { app: AppStatus; onclose: () => void } = $props();
  const texts = $derived(own(en));
  const words = $derived(dialogTexts());
  let chosen = $state<ChosenFile[]>([]);
  let removed = $state<string[]>([]);
  const why = $derived(chosen.length || removed.length ? filesProblem(chosen) : words.unchanged);
  async function save(key: string) {
    const contents = await readFiles(chosen);
    const body: AppRequest = { set_files: contents, unset_files: removed.filter((file) => !(file in contents)) };
    await send('PUT', path('apps', app.name), body, { key });
  }
</script>

<Ask title={texts.files} word={t().common.save} scope="operator" {why} run={save} {onclose}>
  <p>{words.filesMore}</p>
  <p>{texts.variablesMore} {app.volume ? texts.withVolume : texts.servesOn} {words.filesLost}</p>
  {#each app.files ?? [] as file (file)}
    <label class="check"><input type="checkbox" value={file} bind:group={removed} />{texts.remove} <Name text={file} mono /></label>
  {/each}
  <FileFields bind:chosen present={app.files ?? []} />
</Ask>
