<script lang="ts">
  // Uploads an image and runs it: as a new app, or as the new version of one. For an image in a registry, it shows the command.
  import { untrack } from 'svelte';
  import Copy from '../../components/common/Copy.svelte';
  import Dialog from '../../components/forms/Dialog.svelte';
  import Do from '../../components/forms/Do.svelte';
  import Problem from '../../components/common/Problem.svelte';
  import { ApiError, newKey, path, send, upload } from '../../lib/api';
  import { own, t } from '../../lib/i18n.svelte';
  import { router, href } from '../../lib/router.svelte';
  import { visible } from '../../lib/text';
  import type { AppRequest, AppStatus, AppVolume, KeptVolumeStatus, StoredImage } from '../../lib/types';
  import { appCommand, splitWords } from './command';
  import { en } from './en';
  import FileFields from './FileFields.svelte';
  import { filesProblem, readFiles, type ChosenFile } from './files';
  import ImageFiles from './ImageFiles.svelte';
  import { size } from './shown';
  import { dialogTexts } from './texts';
  import { readVariables } from './variables';
  import { volumeTexts } from './volumeTexts';
  import { rememberWarnings } from './warnings.svelte';
  let { name: fixed = '', volume, worker: isWorker = false, taken = [], kept = [], onclose }: {
    /** The app that gets a new version. volume and worker describe that app. */
    name?: string; volume?: AppVolume; worker?: boolean;
    /** The names of the existing apps. */
    taken?: string[]; kept?: KeptVolumeStatus[]; onclose: () => void;
  } = $props();
  const texts = $derived(own(en));
  const words = $derived(dialogTexts());
  const volumeWords = $derived(volumeTexts());
  let inRegistry = $state(false);
  let reference = $state('');
  let worker = $state(untrack(() => isWorker));
  let commandLine = $state('');
  const command = $derived(splitWords(commandLine));
  let file = $state.raw<File | null>(null);
  let name = $state(untrack(() => fixed));
  let account = $state('');
  let appHosts = $state<number | null>(1);
  let folders = $state('');
  let keepDeclared = $state(true);
  let volumeSize = $state<number | null>(null);
  let dailyCopy = $state(true);
  let stopForCopy = $state(false);
  let imageFiles = $state(untrack(() => volume?.image_files));
  let discardFiles = $state(false);
  let askedFor = $state<string[]>([]); // the fields that refusals have named, such as body.image_files
  let uploaded: { file: File; tag: string; image: StoredImage } | undefined; // an answer to a refusal needs no second upload
  const left = $derived(kept.find((v) => !v.replaced && v.app === name.trim() && (!account.trim() || v.account === account.trim())));
  let env = $state('');
  let files = $state<ChosenFile[]>([]);
  let health = $state('');
  let tag = $state('');
  let port = $state<number | null>(null);
  let memory = $state<number | null>(null);
  let cpu = $state<number | null>(null);
  let share = $state(-1); // the part of the image that is uploaded, from 0 to 1; below 0 if there is no upload
  let error = $state.raw<unknown>(null);
  const stop = new AbortController(); // closing the dialog cancels the upload
  $effect(() => () => stop.abort());
  const { variables, bad: badLine } = $derived(readVariables(env));
  const tooManyReplicas = $derived(!!folders.trim() && (appHosts ?? 1) > 1);
  const invalid = $derived.by(() => {
    if (!name.trim()) return texts.needName;
    if (taken.includes(name.trim())) return words.nameTaken; // the command for a registry would update that app
    if (tooManyReplicas) return texts.oneReplica;
    if (badLine !== undefined) return texts.badLine(badLine);
    return command ? filesProblem(files) : words.badCommand;
  });
  const missing = $derived(!file ? texts.needFile : invalid);

  function choose(f: File | undefined) {
    file = f ?? null;
    if (f && !name) name = f.name.toLowerCase().split('.')[0]!.replace(/[^a-z0-9]+/g, '-').replace(/^-|-$/g, '');
  }
  function settings(): AppRequest {
    const body: AppRequest = {};
    if (!fixed) body.backs = appHosts ?? 1;
    if (account.trim()) body.account = account.trim();
    if (env.trim()) body.set_variables = variables;
    const [first, ...more] = folders.split('\n').map((line) => line.trim()).filter(Boolean);
    if (!keepDeclared) body.no_volume = true;
    if (first || keepDeclared) {
      if (first || volumeSize) body.volume = { path: first ?? '', size: (volumeSize ?? 0) * 2 ** 20 };
      if (first) body.volume_folders = more;
      if (!dailyCopy) body.daily_copy = false;
      if (dailyCopy && stopForCopy) body.stop_for_copy = true;
    }
    if (imageFiles && imageFiles !== volume?.image_files) body.image_files = imageFiles;
    if (discardFiles) body.discard_files = true;
    if (port && !worker) body.port = port;
    if (memory) body.memory = memory * 2 ** 20;
    if (cpu) body.cpu = cpu;
    if (health.trim() && !worker) body.health = health.trim();
    if (worker && !fixed) body.worker = true;
    if (command?.length) body.command = command;
    return body;
  }
  function registryCommand(): string {
    const image = (reference.trim() || 'IMAGE').replace(/^[a-z0-9-]+$/, '$&:latest'); // without a tag, it would mean an app
    const start = fixed ? ['update', fixed, image] : ['run', image, `--name=${name.trim()}`];
    return appCommand([...start, ...files.map((f) => `--file=${f.path.trim()}=${f.file?.name ?? ''}`)], settings());
  }
  async function run() {
    if (!file) return;
    share = 0;
    error = null;
    try {
      const contents = files.length ? { set_files: await readFiles(files) } : {};
      const image = uploaded?.file === file && uploaded.tag === tag ? uploaded.image : await upload<StoredImage>(path('app-images'), file, {
        method: 'POST', contentType: 'application/octet-stream', key: newKey(), query: { name: tag.trim() }, timeoutMs: 3_600_000, signal: stop.signal,
      }, (s) => (share = s));
      uploaded = { file, tag, image };
      const body = { ...settings(), ...contents, image: image.digest };
      rememberWarnings(await send<AppStatus>('PUT', path('apps', name.trim()), body, { create: !fixed }));
      onclose();
      router.go(href('apps', name.trim()));
    } catch (e) {
      if (!stop.signal.aborted) error = e;
      const fields = e instanceof ApiError ? (e.problem?.errors ?? []).map((field) => field.location ?? '') : [];
      if (fields.includes('body.image')) uploaded = undefined; // the nodes have deleted it meanwhile
      askedFor = [...askedFor, ...fields];
    }
    share = -1;
  }
</script>

<Dialog title={fixed ? texts.updateTitle(visible(fixed, 40)) : texts.run} {onclose}>
  <div class="stack">
    {#if fixed}<p>{volume ? texts.withVolume : texts.updateMore}</p>{/if}
    <div class="row" role="radiogroup" aria-label={texts.image}>
      <label class="check"><input type="radio" name="a-source" value={false} bind:group={inRegistry} />{words.fromFile}</label>
      <label class="check">
        <input type="radio" name="a-source" value={true} disabled={share >= 0} bind:group={inRegistry} onchange={() => (file = null)} />
        {words.fromRegistry}
      </label>
    </div>
    {#if inRegistry}
      <div class="field">
        <label for="a-reference">{texts.image}</label>
        <input id="a-reference" type="text" placeholder="wordpress:6" autocapitalize="none" spellcheck="false" bind:value={reference} />
      </div>
    {:else}
      <div class="field"><label for="a-file">{texts.file}</label><input id="a-file" data-field="image" type="file" onchange={(e) => choose(e.currentTarget.files?.[0])} /></div>
    {/if}
    {#if !fixed}
      <div class="field"><label for="a-name">{texts.name}</label><input id="a-name" type="text" maxlength="63" autocapitalize="none" spellcheck="false" bind:value={name} /></div>
      <label class="check"><input id="a-worker" type="checkbox" bind:checked={worker} />{words.worker}</label>
      <div class="field"><label for="a-backs">{texts.copies}</label><input id="a-backs" type="number" min="1" aria-invalid={tooManyReplicas} bind:value={appHosts} />{#if tooManyReplicas}<span class="small bad" role="status">{texts.oneReplica}</span>{/if}<span class="hint">{texts.scaleMore} {texts.readable}</span></div>
      <div class="field"><label for="a-account">{texts.account}</label><input id="a-account" type="text" maxlength="255" bind:value={account} /><span class="hint">{texts.accountHint}</span></div>
      <label class="check"><input id="a-declared" type="checkbox" bind:checked={keepDeclared} />{words.keepDeclared}</label>
      <div class="field">
        <label for="a-folders">{texts.foldersToKeep}</label>
        <textarea id="a-folders" data-field="volume volume_folders" class="mono" rows="2" spellcheck="false" placeholder="/data" bind:value={folders}></textarea>
        <span class="hint">{volumeWords.foldersHint}</span>
      </div>
      {#if folders.trim() || keepDeclared}
        <div class="field">
          <label for="a-volume">{texts.volumeSize}</label>
          <input id="a-volume" data-field="volume.size" type="number" min="16" placeholder={String((left?.size ?? 2 ** 30) / 2 ** 20)} bind:value={volumeSize} />
        </div>
        <label class="check"><input type="checkbox" bind:checked={dailyCopy} />{texts.dailyMore}</label>
        {#if dailyCopy}<label class="check"><input type="checkbox" bind:checked={stopForCopy} />{texts.stopForCopy}</label>{/if}
      {/if}
    {/if}
    {#if left}
      <p class="notice warn" data-takes-over>
        {volumeWords.takesOver(visible([left.path, ...(left.folders ?? [])].join(' '), 200), size(left.size))}
        {#if (volumeSize ?? 0) * 2 ** 20 > left.size}{volumeWords.enlarges}{/if}
      </p>
    {/if}
    {#if askedFor.includes('body.image_files') && !imageFiles}<p class="notice warn" role="alert">{volumeWords.needChoice}</p>{/if}
    {#if volume || askedFor.includes('body.image_files')}<ImageFiles bind:choice={imageFiles} />{/if}
    {#if askedFor.includes('body.discard_files')}
      <label class="check"><input type="checkbox" bind:checked={discardFiles} />{volumeWords.discard}</label>
    {/if}
    <details open={(!!fixed && askedFor.includes('body.no_volume')) || undefined}><summary>{texts.more}</summary>
      <div class="stack inner">
        <div class="field"><label for="a-env">{texts.env}</label><textarea id="a-env" data-field="set_variables environment" class="mono" rows="3" spellcheck="false" aria-invalid={badLine !== undefined} bind:value={env}></textarea>{#if badLine !== undefined}<span class="small bad" role="status">{texts.badLine(badLine)}</span>{/if}{#if fixed}<span class="hint">{texts.envKept}</span>{/if}</div>
        <FileFields bind:chosen={files} />
        {#if fixed}
          <label class="check"><input type="checkbox" bind:checked={() => !keepDeclared, (on) => (keepDeclared = !on)} />{volumeWords.noNewFolders}</label>
        {:else}
          <div class="field">
            <label for="a-command">{texts.command}</label>
            <input id="a-command" type="text" class="mono" autocapitalize="none" aria-invalid={!command} bind:value={commandLine} />
            <span class="hint">{command ? words.commandHint : words.badCommand}</span>
          </div>
        {/if}
        {#if !worker}
          <div class="field"><label for="a-port">{texts.port}</label><input id="a-port" type="number" min="1" max="65535" bind:value={port} />{#if !fixed}<span class="hint">{texts.portHint}</span>{/if}</div>
          <div class="field"><label for="a-health">{texts.health}</label><input id="a-health" type="text" maxlength="255" placeholder="/up" bind:value={health} /><span class="hint">{texts.healthHint}</span></div>
        {/if}
        <div class="field"><label for="a-memory">{texts.mebibytes}</label><input id="a-memory" type="number" min="1" placeholder={fixed ? '' : '256'} bind:value={memory} /></div>
        <div class="field"><label for="a-cpu">{texts.coresOfEach}</label><input id="a-cpu" type="number" min="0.1" step="0.1" placeholder={fixed ? '' : '0.5'} bind:value={cpu} /></div>
        {#if !inRegistry}<div class="field"><label for="a-tag">{texts.tag}</label><input id="a-tag" type="text" maxlength="255" placeholder="shop:latest" bind:value={tag} /></div>{/if}
      </div>
    </details>
    {#if share >= 0}<p role="status" class="row"><progress max="1" value={share < 1 ? share : undefined} aria-label={texts.progress}></progress>{share < 1 ? `${Math.round(share * 100)} %` : texts.unpacking}</p>{/if}
    {#if error}<Problem {error} />{/if}
  </div>
  {#snippet footer()}
    {#if inRegistry}
      <div class="stack command">
        {#if invalid}<p class="notice warn">{invalid}</p>{:else}<p>{words.registryMore}</p><Copy text={registryCommand()} />{/if}
      </div>
    {/if}
    <button type="button" class="btn" onclick={onclose}>{inRegistry ? t().common.close : t().common.cancel}</button>
    {#if !inRegistry}<Do look="main" busy={share >= 0} why={missing} onclick={() => void run()}>{texts.go}</Do>{/if}
  {/snippet}
</Dialog>

<style>
  progress { width: 220px; accent-color: var(--accent); }
  .command { width: 100%; max-height: 30vh; overflow-y: auto; }
  .inner { padding-top: 10px; }
</style>
