<script lang="ts">
  // Uploads an image and runs it: as a new app, or as the new version of one.
  import { untrack } from 'svelte';
  import Dialog from '../../components/Dialog.svelte';
  import Do from '../../components/Do.svelte';
  import Problem from '../../components/Problem.svelte';
  import { newKey, path, send, upload } from '../../lib/api';
  import { own, t } from '../../lib/i18n.svelte';
  import { router, href } from '../../lib/router.svelte';
  import { visible } from '../../lib/text';
  import type { AppRequest, StoredImage } from '../../lib/types';
  import { en } from './en';
  import { readVariables } from './shown';
  let { name: fixed = '', volume = false, onclose }: { /** of the app that gets a new version */ name?: string; /** that app has one */ volume?: boolean; onclose: () => void } = $props();
  const texts = $derived(own(en));
  let file = $state.raw<File | null>(null);
  let name = $state(untrack(() => fixed));
  let account = $state('');
  let backs = $state<number | null>(1);
  let folders = $state('');
  let volumeSize = $state<number | null>(null);
  let dailyCopy = $state(true);
  let env = $state('');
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
  const missing = $derived(!file ? texts.needFile : !name.trim() ? texts.needName : folders.trim() && (backs ?? 1) > 1 ? texts.oneReplica : badLine !== undefined ? texts.badLine(visible(badLine, 40)) : '');

  function choose(f: File | undefined) {
    file = f ?? null;
    if (f && !name) name = f.name.toLowerCase().split('.')[0]!.replace(/[^a-z0-9]+/g, '-').replace(/^-|-$/g, '');
  }
  async function run() {
    if (!file) return;
    share = 0;
    error = null;
    try {
      const image = await upload<StoredImage>(path('app-images'), file, {
        method: 'POST', contentType: 'application/octet-stream', key: newKey(), query: { name: tag.trim() }, timeoutMs: 3_600_000, signal: stop.signal,
      }, (s) => (share = s));
      const body: AppRequest = { image: image.digest };
      if (!fixed) body.backs = backs ?? 1;
      if (account.trim()) body.account = account.trim();
      if (env.trim()) body.set_variables = variables;
      const [first, ...more] = folders.split('\n').map((line) => line.trim()).filter(Boolean);
      if (first) {
        body.volume = { path: first, size: (volumeSize ?? 0) * 2 ** 20 };
        body.volume_folders = more;
        body.daily_copy = dailyCopy;
      }
      if (port) body.port = port;
      if (memory) body.memory = memory * 2 ** 20;
      if (cpu) body.cpu = cpu;
      if (health.trim()) body.health = health.trim();
      await send('PUT', path('apps', name.trim()), body, { create: !fixed });
      onclose();
      router.go(href('apps', name.trim()));
    } catch (e) {
      if (!stop.signal.aborted) error = e;
    }
    share = -1;
  }
</script>

<Dialog title={fixed ? texts.updateTitle(visible(fixed, 40)) : texts.run} {onclose}>
  <div class="stack">
    {#if fixed}<p>{volume ? texts.withVolume : texts.updateMore}</p>{/if}
    <div class="field"><label for="a-file">{texts.file}</label><input id="a-file" type="file" onchange={(e) => choose(e.currentTarget.files?.[0])} /></div>
    {#if !fixed}
      <div class="field"><label for="a-name">{texts.name}</label><input id="a-name" type="text" maxlength="63" autocapitalize="none" spellcheck="false" bind:value={name} /></div>
      <div class="field"><label for="a-backs">{texts.copies}</label><input id="a-backs" type="number" min="1" bind:value={backs} /><span class="hint">{texts.scaleMore} {texts.readable}</span></div>
      <div class="field"><label for="a-account">{texts.account}</label><input id="a-account" type="text" maxlength="255" bind:value={account} /><span class="hint">{texts.accountHint}</span></div>
      <div class="field">
        <label for="a-folders">{texts.foldersToKeep}</label>
        <textarea id="a-folders" class="mono" rows="2" spellcheck="false" placeholder="/data" bind:value={folders}></textarea>
      </div>
      {#if folders.trim()}
        <div class="field">
          <label for="a-volume">{texts.volumeSize}</label>
          <input id="a-volume" type="number" min="16" placeholder="1024" bind:value={volumeSize} />
        </div>
        <label class="check"><input type="checkbox" bind:checked={dailyCopy} />{texts.dailyMore}</label>
      {/if}
    {/if}
    <details><summary>{texts.more}</summary>
      <div class="stack inner">
        <div class="field"><label for="a-env">{texts.env}</label><textarea id="a-env" class="mono" rows="3" spellcheck="false" bind:value={env}></textarea>{#if fixed}<span class="hint">{texts.envKept}</span>{/if}</div>
        <div class="field"><label for="a-port">{texts.port}</label><input id="a-port" type="number" min="1" max="65535" bind:value={port} />{#if !fixed}<span class="hint">{texts.portHint}</span>{/if}</div>
        <div class="field"><label for="a-health">{texts.health}</label><input id="a-health" type="text" maxlength="255" placeholder="/up" bind:value={health} /><span class="hint">{texts.healthHint}</span></div>
        <div class="field"><label for="a-memory">{texts.mebibytes}</label><input id="a-memory" type="number" min="1" placeholder={fixed ? '' : '256'} bind:value={memory} /></div>
        <div class="field"><label for="a-cpu">{texts.coresOfEach}</label><input id="a-cpu" type="number" min="0.1" step="0.1" placeholder={fixed ? '' : '0.5'} bind:value={cpu} /></div>
        <div class="field"><label for="a-tag">{texts.tag}</label><input id="a-tag" type="text" maxlength="255" placeholder="shop:latest" bind:value={tag} /></div>
      </div>
    </details>
    {#if share >= 0}<p role="status" class="row"><progress max="1" value={share < 1 ? share : undefined} aria-label={texts.progress}></progress>{share < 1 ? `${Math.round(share * 100)} %` : texts.unpacking}</p>{/if}
    {#if error}<Problem {error} />{/if}
  </div>
  {#snippet footer()}
    <button type="button" class="btn" onclick={onclose}>{t().common.cancel}</button>
    <Do look="main" busy={share >= 0} why={missing} onclick={() => void run()}>{texts.go}</Do>
  {/snippet}
</Dialog>

<style>
  progress { width: 220px; accent-color: var(--accent); }
  .inner { padding-top: 10px; }
</style>
