<script lang="ts">
  // One list: its content, its feed, and the blocks on it.
  import Ask from '../../components/forms/Ask.svelte';
  import Do from '../../components/forms/Do.svelte';
  import Icon from '../../components/common/Icon.svelte';
  import Said from '../../components/common/Said.svelte';
  import FeedDialog from './FeedDialog.svelte';
  import Import from './Import.svelte';
  import ListBlocks from './ListBlocks.svelte';
  import Prefixes from './Prefixes.svelte';
  import Loading from '../../components/common/Loading.svelte';
  import Name from '../../components/common/Name.svelte';
  import Problem from '../../components/common/Problem.svelte';
  import Time from '../../components/common/Time.svelte';
  import { addressesIn } from '../../lib/addresses';
  import { get, offersForce, path, send } from '../../lib/api';
  import { language, t } from '../../lib/i18n.svelte';
  import { Live } from '../../lib/live.svelte';
  import { router } from '../../lib/router.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { num, visible } from '../../lib/text';
  import { briefDuration } from '../../lib/time';
  import type { List, ListResult } from '../../lib/types';
  import { ui } from '../../lib/ui.svelte';
  import { errorTexts } from '../../texts/errors';
  import { listBlock } from './block';
  import { pageTexts } from './texts';
  let { id: name }: { id: string } = $props();
  const texts = $derived(pageTexts());
  const live = new Live((signal) => get<List>(path('lists', name), undefined, { signal }), { of: () => name, since: () => fleet.rev.lists + fleet.rev.blocks });
  const l = $derived(live.value);
  const error = $derived(live.error);
  let act = $state<'' | 'import' | 'patch' | 'source' | 'unsource' | 'remove'>('');
  let add = $state('');
  let remove = $state('');
  let refused = $state(''); // the change for which the node has offered force
  let force = $state(false);
  const mayForce = $derived(refused === `${add}\0${remove}` && fleet.sees('admin'));
  $effect(() => { // the outcome of a load causes no event
    if (!l?.source || (l.source.checked_at && !l.source.last_error)) return;
    const timer = setInterval(() => !document.hidden && live.soon(), l.source.checked_at ? 10_000 : 2_000);
    return () => clearInterval(timer);
  });
  async function patch(key: string) {
    const r = await send<ListResult>('PATCH', path('lists', name), { add: addressesIn(add), remove: addressesIn(remove) }, {
      contentType: 'application/merge-patch+json', key, query: { force: (force && mayForce) || undefined },
    }).catch((e: unknown) => {
      if (offersForce(e)) refused = `${add}\0${remove}`;
      force = false;
      throw e;
    });
    ui.say(r.added || r.removed ? texts.done(visible(name, 40), num(r.size, language.lang)) : texts.unchanged);
    add = remove = refused = '';
  }
</script>

<div class="page">
  {#if error && !l}<Problem {error} again={() => live.soon()} />{/if}
  {#if !l}{#if !error}<Loading />{/if}
  {:else}
    <div class="title">
      <h1><Icon name="list" /><Name text={l.name} /> {#if l.only_protects}<span class="badge protects"><Icon name="shield" />{texts.inFilter}</span>{:else if l.blocked}<span class="badge blocked"><Icon name="ban" />{texts.isBlocked}</span>{:else if l.blocks.length}<span class="badge pending">{t().states.pending}</span>{/if}</h1>
      <Do onclick={() => (act = 'patch')}><Icon name="edit" />{texts.patch}</Do>
      <Do onclick={() => (act = 'import')}><Icon name="upload" />{texts.replaceGo}</Do>
      <Do scope="admin" onclick={() => (act = 'source')}><Icon name="globe" />{texts.source}</Do>
      <Do why={l.blocks.length ? texts.removeUsed : ''} onclick={() => (act = 'remove')}><Icon name="trash" />{t().common.delete}</Do>
      <Do look="main" onclick={() => l && ui.openBlock({ list: l.name }, l.name, { ...listBlock, newOnly: !!l.source })}><Icon name="ban" />{t().block.open}</Do>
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
          <dt>{texts.usedBy}</dt><dd>{#if l.blocks.length}<ListBlocks ids={l.blocks} />{:else}{texts.unused}{/if}</dd>
          {#if l.source}
            <dt>{texts.source}</dt><dd><Name text={l.source.url} max={200} /> · {texts.every} {briefDuration(l.source.interval)}</dd>
            <dt>{texts.checked}</dt>
            <dd>{#if l.source.checked_at}<Time at={l.source.checked_at} relative />{:else}{texts.feed.waiting}{/if}</dd>
          {/if}
        </dl>
        {#if l.source?.last_error}<p class="notice bad m"><Icon name="warn" /><Said text={l.source.last_error} max={400} /></p>{/if}
      </section>
    </div>
    <Prefixes list={l} />
    {#if act === 'import'}<Import name={l.name} revision={l.revision} hasFeed={!!l.source} onclose={() => (act = '')} />{/if}
    {#if act === 'patch'}
      <Ask title={texts.patch} word={t().common.save} scope="operator" why={(add + remove).trim() ? '' : t().blocks.nothingChanged} run={patch} onclose={() => (act = '')}>
        {#if l.source}<p class="notice warn"><Icon name="warn" /><span>{texts.feedUndoes}</span></p>{/if}
        <div class="field"><label for="p-add">{texts.fields.add}</label><textarea id="p-add" class="mono" rows="4" bind:value={add}></textarea></div>
        <div class="field"><label for="p-rm">{texts.fields.remove}</label><textarea id="p-rm" data-field="remove" class="mono" rows="4" bind:value={remove}></textarea><span class="hint">{texts.removeHint}</span></div>
        {#if mayForce}<label class="check"><input id="p-force" type="checkbox" bind:checked={force} />{errorTexts().saveAnyway}</label>{/if}
      </Ask>
    {:else if act === 'source'}
      <FeedDialog list={l} onclose={() => (act = '')}>
        {#if l.source}<button type="button" class="btn" onclick={() => (act = 'unsource')}>{texts.unsource}</button>{/if}
      </FeedDialog>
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
