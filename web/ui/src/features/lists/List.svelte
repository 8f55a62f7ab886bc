<script lang="ts">
  // One list: its content, its feed, and the blocks on it.
  import Ask from '../../components/Ask.svelte';
  import Do from '../../components/Do.svelte';
  import Icon from '../../components/Icon.svelte';
  import Said from '../../components/Said.svelte';
  import Import from './Import.svelte';
  import Prefixes from './Prefixes.svelte';
  import Loading from '../../components/Loading.svelte';
  import Name from '../../components/Name.svelte';
  import Problem from '../../components/Problem.svelte';
  import Time from '../../components/Time.svelte';
  import { get, path, send } from '../../lib/api';
  import { language, own, t } from '../../lib/i18n.svelte';
  import { Live } from '../../lib/live.svelte';
  import { href, router } from '../../lib/router.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { num, visible } from '../../lib/text';
  import type { List, ListResult } from '../../lib/types';
  import { ui } from '../../lib/ui.svelte';
  import { en } from './en';
  let { id: name }: { id: string } = $props();
  const texts = $derived(own(en));
  const live = new Live((signal) => get<List>(path('lists', name), undefined, { signal }), { of: () => name, since: () => fleet.rev.lists + fleet.rev.blocks });
  const l = $derived(live.value);
  const error = $derived(live.error);
  let act = $state<'' | 'import' | 'patch' | 'source' | 'unsource' | 'remove'>('');
  let add = $state('');
  let remove = $state('');
  let url = $state('https://');
  let interval = $state('1h');
  let feed = $state({ header: '', column: '', allow_shrink: false, outside_only: false });
  function editSource() {
    const s = l?.source;
    url = s?.url ?? 'https://';
    interval = s?.interval ?? '1h';
    feed = { header: s?.header ?? '', column: s?.column ?? '', allow_shrink: !!s?.allow_shrink, outside_only: !s || !!s.outside_only };
    act = 'source';
  }
  function saveSource(key: string) {
    const source = { ...feed, url: url.trim(), interval: interval.trim(), max_bytes: l?.source?.max_bytes };
    return send('PUT', path('lists', name, 'source'), source, { key });
  }
  const words = (s: string) => s.split(/[\s,]+/).filter(Boolean);
  async function patch(key: string) {
    const r = await send<ListResult>('PATCH', path('lists', name), { add: words(add), remove: words(remove) }, { contentType: 'application/merge-patch+json', key });
    ui.say(texts.patched(r.added, r.removed));
    add = remove = '';
  }
</script>

<div class="page">
  {#if error && !l}<Problem {error} again={() => live.soon()} />{/if}
  {#if !l}{#if !error}<Loading />{/if}
  {:else}
    <div class="title">
      <h1><Icon name="list" /><Name text={l.name} /> {#if l.blocks.length}<span class="badge blocked"><Icon name="ban" />{texts.isHeld}</span>{/if}</h1>
      <Do onclick={() => (act = 'patch')}><Icon name="edit" />{texts.patch}</Do>
      <Do onclick={() => (act = 'import')}><Icon name="upload" />{texts.replaceGo}</Do>
      <Do scope="admin" onclick={editSource}><Icon name="globe" />{texts.source}</Do>
      <Do why={l.blocks.length ? texts.removeHeld : ''} onclick={() => (act = 'remove')}><Icon name="trash" />{t().common.delete}</Do>
      <Do look="danger" onclick={() => l && ui.openBlock({ list: l.name }, l.name)}><Icon name="ban" />{t().block.open}</Do>
    </div>
    <div class="cols">
      <section class="panel">
        <header><h2>{texts.about}</h2></header>
        <dl class="facts body">
          <dt>{texts.size}</dt><dd class="num">{num(l.size, language.lang)}</dd>
          <dt>{texts.loaded}</dt><dd><Time at={l.loaded_at} /></dd>
          <dt>{texts.origin}</dt><dd><Name text={l.origin || '–'} max={200} /></dd>
          {#if l.owner}<dt>{t().vms.owner}</dt><dd><Name text={l.owner} /></dd>{/if}
          {#if l.note}<dt>{t().block.note}</dt><dd><Name text={l.note} max={4096} lines /></dd>{/if}
          <dt>{texts.held}</dt><dd>{#each l.blocks as b, i (b)}{i ? ', ' : ''}<a href={href('blacklist', b)}>{b}</a>{:else}{texts.notHeld}{/each}</dd>
          {#if l.source}
            <dt>{texts.source}</dt><dd><Name text={l.source.url} max={200} /> · {texts.every} {l.source.interval}</dd>
            <dt>{texts.checked}</dt><dd><Time at={l.source.checked_at} relative /></dd>
          {/if}
        </dl>
        {#if l.source?.last_error}<p class="notice bad m"><Icon name="warn" /><Said text={l.source.last_error} max={400} /></p>{/if}
      </section>
    </div>
    <Prefixes list={l} />
    {#if act === 'import'}<Import name={l.name} revision={l.revision} onclose={() => (act = '')} />{/if}
    {#if act === 'patch'}
      <Ask title={texts.patch} word={t().common.save} scope="operator" run={patch} onclose={() => (act = '')}>
        <div class="field"><label for="p-add">{texts.fields.add}</label><textarea id="p-add" class="mono" rows="4" bind:value={add}></textarea></div>
        <div class="field"><label for="p-rm">{texts.fields.remove}</label><textarea id="p-rm" class="mono" rows="4" bind:value={remove}></textarea><span class="hint">{texts.removeHint}</span></div>
      </Ask>
    {:else if act === 'source'}
      <Ask title={texts.source} word={t().common.save} run={saveSource} onclose={() => (act = '')}>
        <p>{texts.sourceMore}</p>
        <div class="field"><label for="s-url">URL</label><input id="s-url" type="url" maxlength="2048" bind:value={url} /></div>
        <div class="field"><label for="s-int">{texts.fields.interval}</label><input id="s-int" type="text" maxlength="32" bind:value={interval} /></div>
        <div class="field">
          <label for="s-header">{texts.feed.header}</label>
          <input id="s-header" type="text" autocomplete="off" spellcheck="false" placeholder="X-Api-Key: …" bind:value={feed.header} />
        </div>
        <div class="field">
          <label for="s-column">{texts.feed.column}</label><input id="s-column" type="text" maxlength="255" bind:value={feed.column} />
        </div>
        <label class="check"><input type="checkbox" bind:checked={feed.allow_shrink} />{texts.feed.shrink}</label>
        <label class="check"><input type="checkbox" bind:checked={feed.outside_only} />{texts.feed.outside}</label>
        {#if l.source}<button type="button" class="btn" onclick={() => (act = 'unsource')}>{texts.unsource}</button>{/if}
      </Ask>
    {:else if act === 'unsource'}
      <Ask title={texts.unsource} word={texts.unsource} run={() => send('DELETE', path('lists', name, 'source'))} onclose={() => (act = '')}><p>{texts.unsourceAsk}</p></Ask>
    {:else if act === 'remove'}
      <Ask title={texts.removeTitle(visible(name, 40))} word={t().common.delete} danger scope="operator" run={() => send('DELETE', path('lists', name)).then(() => router.go('/lists'))} onclose={() => (act = '')}><p>{texts.removeAsk}</p></Ask>
    {/if}
  {/if}
</div>

<style>
  .m { margin: 0 14px 14px; }
</style>
