<script lang="ts">
  // Changes an app, and keeps its image. Only changed fields are sent, so that a colleague's change of the others stays.
  import { untrack } from 'svelte';
  import Ask from '../../components/forms/Ask.svelte';
  import { path, send } from '../../lib/api';
  import { own, t } from '../../lib/i18n.svelte';
  import { visible } from '../../lib/text';
  import type { AppRequest, AppStatus } from '../../lib/types';
  import { joinWords, splitWords } from './command';
  import { en } from './en';
  import { dialogTexts } from './texts';
  let { app, onclose }: { app: AppStatus; onclose: () => void } = $props();
  const texts = $derived(own(en));
  const words = $derived(dialogTexts());
  const MiB = 2 ** 20;
  const original = untrack(() => ({
    memory: Math.round(app.limits.memory / MiB),
    disk: Math.round(app.limits.disk / MiB),
    cpu: app.limits.cpu,
    port: app.port,
    health: app.health === 'auto' ? '' : app.health,
    command: joinWords(app.command ?? []),
  }));
  const form = $state({ ...original });
  const command = $derived(splitWords(form.command));
  const changes = $derived.by(() => {
    const body: AppRequest = {};
    if (form.memory !== original.memory) body.memory = form.memory * MiB;
    if (form.disk !== original.disk) body.disk = form.disk * MiB;
    if (form.cpu !== original.cpu) body.cpu = form.cpu;
    if (form.port !== original.port) body.port = form.port;
    if (form.health !== original.health) body.health = form.health.trim() || 'auto';
    if (form.command !== original.command && command) body.command = command;
    return body;
  });
  const why = $derived(!command ? words.badCommand : Object.keys(changes).length ? '' : words.unchanged);
  const run = (key: string) => send('PUT', path('apps', app.name), changes, { key });
</script>

<Ask title={words.editTitle(visible(app.name, 40))} word={t().common.save} scope="operator" {why} {run} {onclose}>
  <p>{texts.variablesMore} {app.volume ? texts.withVolume : texts.servesOn} {words.filesLost}</p>
  <div class="field">
    <label for="e-memory">{texts.mebibytes}</label>
    <input id="e-memory" type="number" required min="1" bind:value={form.memory} />
  </div>
  <div class="field">
    <label for="e-cpu">{texts.coresOfEach}</label>
    <input id="e-cpu" type="number" required min="0.01" step="any" bind:value={form.cpu} />
  </div>
  <div class="field">
    <label for="e-disk">{words.disk}</label>
    <input id="e-disk" type="number" required min="1" bind:value={form.disk} />
  </div>
  {#if !app.worker}
    <div class="field">
      <label for="e-port">{texts.port}</label>
      <input id="e-port" type="number" required min="1" max="65535" bind:value={form.port} />
    </div>
    <div class="field">
      <label for="e-health">{texts.health}</label>
      <input id="e-health" type="text" autocapitalize="none" spellcheck="false" placeholder="/up" bind:value={form.health} />
      <span class="hint">{texts.healthHint}</span>
    </div>
  {/if}
  <div class="field">
    <label for="e-command">{texts.command}</label>
    <input
      id="e-command"
      type="text"
      autocapitalize="none"
      spellcheck="false"
      class="mono"
      aria-invalid={!command}
      bind:value={form.command}
    />
    <span class="hint">{command ? words.commandHint : words.badCommand}</span>
  </div>
</Ask>
