<script lang="ts">
  // The prefixes of a list. There may be a million, so the node searches them and sends one page at a time.
  import Loading from '../../components/common/Loading.svelte';
  import Problem from '../../components/common/Problem.svelte';
  import Unbroken from '../../components/common/Unbroken.svelte';
  import { get, path } from '../../lib/api';
  import { language } from '../../lib/i18n.svelte';
  import { Live } from '../../lib/live.svelte';
  import { num } from '../../lib/text';
  import type { List } from '../../lib/types';
  import { prefixTexts } from './texts';
  let { list }: { list: List } = $props();
  const pageSize = 100;
  const texts = $derived(prefixTexts());
  const url = $derived(path('lists', list.name, 'entries'));
  let typed = $state('');
  let query = $state.raw({ within: '', offset: 0 });

  async function readPage(within: string, offset: number, signal: AbortSignal) {
    // The extra entry shows whether there is a next page.
    const text = await get<string | undefined>(url, { within, offset, limit: pageSize + 1 }, { signal });
    const lines = text?.trim().split('\n') ?? [];
    if (!lines.length && offset) return readPage(within, 0, signal); // the list has shrunk
    return { within, offset, prefixes: lines.slice(0, pageSize), hasNext: lines.length > pageSize };
  }
  const page = new Live((signal) => readPage(query.within, query.offset, signal), { of: () => query, since: () => list.revision });
  const count = (n: number) => num(n, language.lang);

  function search(e: Event) {
    e.preventDefault();
    query = { within: typed.trim(), offset: 0 };
  }
</script>

<section class="panel" data-prefixes>
  <header>
    <h2>{texts.title}</h2>
    <a class="small" href={url} download="{list.name}.txt">{texts.download}</a>
  </header>
  <div class="body stack">
    <form class="row" onsubmit={search}>
      <input
        class="grow"
        type="search"
        aria-label={texts.filter}
        placeholder={texts.filter}
        maxlength="64"
        bind:value={typed}
        oninput={(e) => !typed && search(e)}
      />
      <button class="btn" type="submit">{texts.search}</button>
    </form>
    {#if page.error}<Problem error={page.error} />
    {:else if !page.value}<Loading />
    {:else if !page.value.prefixes.length}<p role="status">{page.value.within ? texts.noMatch : texts.empty}</p>
    {:else}
      {@const { within, offset, prefixes, hasNext } = page.value}
      {#if within}<p role="status"><Unbroken text={texts.matches(within)} /></p>{/if}
      {#if offset || hasNext}
        <div class="row">
          <span class="grow small muted"
            >{count(offset + 1)}–{count(offset + prefixes.length)} {within ? '' : `${texts.of} ${count(list.size)}`}</span
          >
          <button class="btn small" disabled={!offset} onclick={() => (query = { within, offset: offset - pageSize })}
            >{texts.previous}</button
          >
          <button class="btn small" disabled={!hasNext} onclick={() => (query = { within, offset: offset + pageSize })}>{texts.next}</button
          >
        </div>
      {/if}
      <ul class="mono" style:column-width="{Math.max(18, ...prefixes.map((p) => p.length + 1))}ch">
        {#each prefixes as prefix (prefix)}<li><Unbroken text={prefix} /></li>{/each}
      </ul>
    {/if}
  </div>
</section>
