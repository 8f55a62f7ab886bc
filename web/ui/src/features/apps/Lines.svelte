<script lang="ts">
  // The log of an app, the oldest line first. It follows new lines while the user is at its end.
  import { tick } from 'svelte';
  import Icon from '../../components/common/Icon.svelte';
  import Problem from '../../components/common/Problem.svelte';
  import { get, path } from '../../lib/api';
  import { saveFile } from '../../lib/csv';
  import { language, own } from '../../lib/i18n.svelte';
  import { Live } from '../../lib/live.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { visible } from '../../lib/text';
  import { local } from '../../lib/time';
  import type { AppLine, AppLines, AppStatus } from '../../lib/types';
  import { ui } from '../../lib/ui.svelte';
  import { rowsWith } from '../../lib/words';
  import { en } from './en';
  let { app }: { app: AppStatus } = $props();
  const page = 1000;
  /** How many of the newest lines are searched and saved. */
  const maxLines = 20_000;
  const texts = $derived(own(en));
  let typed = $state('');
  const search = $derived(typed.trim());

  async function read(count: number, signal?: AbortSignal): Promise<AppLine[]> {
    let all: AppLine[] = [];
    for (let cursor: string | null = ''; cursor !== null && all.length < count; ) {
      const got: AppLines = await get(path('apps', app.name, 'logs'), { limit: page, cursor }, signal ? { signal } : {});
      all = [...got.items, ...all];
      cursor = got.next;
    }
    return all;
  }
  const live = new Live((signal) => read(search ? maxLines : page, signal), {
    of: () => `${app.name} ${!!search}`,
    since: () => fleet.rev.objects,
    get everyMs() { return search ? 15_000 : 3_000; },
  });
  const lines = $derived(rowsWith(search, live.value ?? [], (l) => [hostOf(l), l.text]).slice(-page));
  const hosts = $derived(new Map(app.places.map((p) => [p.id, p.host_name || p.host])));
  const hostOf = (l: AppLine) => visible(hosts.get(l.place) ?? l.host ?? l.place, 24);
  /** Keeps tabs, which indent stack traces. */
  const shown = (text: string) => text.split('\t').map((part) => visible(part, 2000)).join('\t');

  let box: HTMLPreElement | undefined = $state();
  let follows = true;
  $effect(() => {
    void lines;
    if (follows) void tick().then(() => box?.scrollTo(0, box.scrollHeight));
  });
  async function save() {
    try {
      saveFile(`${app.name}.log`, (await read(maxLines)).map((l) => `${l.time} ${hostOf(l)} ${shown(l.text)}\n`).join(''), 'text/plain');
    } catch (e) {
      ui.fail(e);
    }
  }
</script>

<section class="panel" data-log={lines.length}>
  <header>
    <h2>{texts.logs}</h2>
    <input type="search" aria-label={texts.searchLog} placeholder={texts.searchLog} maxlength="255" spellcheck="false" bind:value={typed} />
    <button type="button" class="btn" onclick={() => void save()}><Icon name="down" />{texts.saveLog}</button>
  </header>
  {#if live.error}<Problem error={live.error} />{/if}
  {#if lines.length}
    <!-- svelte-ignore a11y_no_noninteractive_tabindex -->
    <pre
      class="body" tabindex="0" aria-label={texts.logs} bind:this={box}
      onscroll={({ currentTarget: e }) => (follows = e.scrollTop + e.clientHeight >= e.scrollHeight - 8)}
    >{#each lines as l, i (i)}<span class="muted">{local(l.time, language.lang)} {hostOf(l)}</span> {shown(l.text)}{'\n'}{/each}</pre>
  {:else if live.value}<p class="body muted">{search ? texts.noSuchLine : texts.noLogs}</p>{/if}
</section>

<style>
  pre { max-height: 420px; overflow: auto; white-space: pre; tab-size: 4; font-size: .86rem; }
  input[type='search'] { width: 220px; max-width: 100%; }
</style>
