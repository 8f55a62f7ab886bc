<script lang="ts">
  // Adds a feed together with its list and its block, or changes the feed of a list.
  import { untrack, type Snippet } from 'svelte';
  import Ask from '../../components/forms/Ask.svelte';
  import { FormError, path, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { href, router } from '../../lib/router.svelte';
  import { briefDuration } from '../../lib/time';
  import type { List } from '../../lib/types';
  import { blockFeed, findList } from './block';
  import { pageTexts } from './texts';
  import NewOnlyChoice from './NewOnlyChoice.svelte';
  let { list, onclose, children }: { list?: List; onclose: () => void; children?: Snippet } = $props();
  const texts = $derived(pageTexts());
  const source = untrack(() => list?.source);
  const feed = $state({
    url: source?.url ?? '',
    interval: briefDuration(source?.interval ?? '1h'),
    header: source?.header ?? '',
    column: source?.column ?? '',
    allow_shrink: !!source?.allow_shrink,
    outside_only: !source || !!source.outside_only,
  });
  let name = $state('');
  let wantsBlock = $state(true);
  let newOnly = $state(true);
  let blockFailed = $state(false);
  let checkedName = ''; // after a lost answer, a second try finds the list that the first one has made
  const blocks = $derived(wantsBlock && feed.outside_only);

  const putFeed = (target: string) =>
    send<List>('PUT', path('lists', target, 'source'), {
      ...feed,
      url: feed.url.trim(),
      interval: feed.interval.trim(),
      max_bytes: source?.max_bytes,
    });

  async function add(key: string) {
    const target = name.trim();
    if (target !== checkedName && (await findList(target))) throw new FormError(texts.feed.nameTaken, 'name');
    checkedName = target;
    const saved = await putFeed(target);
    try {
      if (blocks && !saved.blocks.length) await blockFeed(target, newOnly, key);
    } catch (e) {
      blockFailed = true;
      throw e;
    }
    router.go(href('lists', target));
  }
</script>

<Ask
  title={list ? texts.source : texts.feed.add}
  word={!list && blocks ? texts.feed.addAndBlock : t().common.save}
  run={(key: string) => (list ? putFeed(list.name) : add(key))}
  {onclose}
>
  <p>{texts.sourceMore}</p>
  {#if !list}
    <div class="field">
      <label for="feed-name">{texts.name}</label><input
        id="feed-name"
        type="text"
        required
        maxlength="255"
        disabled={blockFailed}
        bind:value={name}
      />
    </div>
  {/if}
  <div class="field">
    <label for="feed-url">URL</label><input
      id="feed-url"
      type="url"
      required
      maxlength="2048"
      placeholder="https://lists.example/feed.txt"
      bind:value={feed.url}
    />
  </div>
  <div class="field">
    <label for="feed-interval">{texts.fields.interval}</label><input
      id="feed-interval"
      type="text"
      required
      maxlength="32"
      bind:value={feed.interval}
    />
  </div>
  <label class="check"><input type="checkbox" bind:checked={feed.outside_only} />{texts.feed.outside}</label>
  {#if !list}
    <div>
      <label class="check"
        ><input type="checkbox" disabled={!feed.outside_only} bind:checked={() => blocks, (on) => (wantsBlock = on)} />{texts.feed
          .block}</label
      >
      <p class="small muted">{feed.outside_only ? texts.feed.blockHint : texts.feed.blockLater}</p>
    </div>
    {#if blocks}<NewOnlyChoice bind:checked={newOnly} />{/if}
  {/if}
  <details open={!!(source?.header || source?.column || source?.allow_shrink)}>
    <summary>{texts.feed.more}</summary>
    <div class="stack">
      <div class="field">
        <label for="feed-header">{texts.feed.header}</label>
        <input id="feed-header" type="text" autocomplete="off" spellcheck="false" placeholder="X-Api-Key: …" bind:value={feed.header} />
      </div>
      <div class="field">
        <label for="feed-column">{texts.feed.column}</label><input id="feed-column" type="text" maxlength="255" bind:value={feed.column} />
      </div>
      <label class="check"><input type="checkbox" bind:checked={feed.allow_shrink} />{texts.feed.shrink}</label>
    </div>
  </details>
  {#if blockFailed}<p class="notice warn">{texts.feed.blockFailed}</p>{/if}
  {@render children?.()}
</Ask>

<style>
  summary {
    cursor: pointer;
    font-weight: 600;
  }
  details .stack {
    padding-top: 10px;
  }
</style>
