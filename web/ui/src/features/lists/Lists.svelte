<script lang="ts">
  import Do from '../../components/forms/Do.svelte';
  import Empty from '../../components/tables/Empty.svelte';
  import Icon from '../../components/common/Icon.svelte';
  import CountryDialog from './CountryDialog.svelte';
  import FeedDialog from './FeedDialog.svelte';
  import Import from './Import.svelte';
  import Loading from '../../components/common/Loading.svelte';
  import More from '../../components/tables/More.svelte';
  import Name from '../../components/common/Name.svelte';
  import Problem from '../../components/common/Problem.svelte';
  import Time from '../../components/common/Time.svelte';
  import { language, t } from '../../lib/i18n.svelte';
  import { Paged } from '../../lib/paged.svelte';
  import { href } from '../../lib/router.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { num, oneLine } from '../../lib/text';
  import type { List } from '../../lib/types';
  import { pageTexts } from './texts';
  import { who } from '../../lib/who';
  const texts = $derived(pageTexts());
  const list = new Paged<List>('/v1/lists', 100, () => fleet.rev.lists + fleet.rev.blocks);
  void list.load({});
  let importing = $state(false);
  let addingFeed = $state(false);
  let blockingCountry = $state(false);
</script>

<div class="page">
  <div class="title">
    <h1>{texts.title}</h1>
    <Do onclick={() => (importing = true)}><Icon name="upload" />{texts.import}</Do>
    <Do scope="admin" onclick={() => (blockingCountry = true)}><Icon name="globe" />{texts.blockCountry}</Do>
    <Do look="main" scope="admin" onclick={() => (addingFeed = true)}><Icon name="plus" />{texts.feed.add}</Do>
  </div>
  {#if list.error}<Problem error={list.error} again={() => void list.load({})} />{/if}
  {#if !list.loaded}<Loading />
  {:else}
    <section class="panel">
      {#if !list.items.length}
        {#if !list.error}<Empty icon="list" title={texts.empty}>{texts.emptyMore}</Empty>{/if}
      {:else}
        <div class="scroll"><table class="cards">
          <thead><tr><th>{texts.name}</th><th class="right">{texts.size}</th><th>{texts.usedBy}</th><th>{texts.origin}</th><th>{texts.loaded}</th><th>{texts.changedBy}</th></tr></thead>
          <tbody>{#each list.items as l (l.name)}
            <tr>
              <td data-label={texts.name}><span><a href={href('lists', l.name)}><strong><Name text={l.name} /></strong></a>{#if l.note}<br /><span class="small muted"><Name text={oneLine(l.note)} max={80} /></span>{/if}</span></td>
              <td data-label={texts.size} class="right num">{num(l.size, language.lang)}</td>
              <td data-label={texts.usedBy}>{#if l.only_protects}<span class="badge protects"><Icon name="shield" />{texts.inFilter}</span>{:else if l.blocked}<span class="badge blocked"><Icon name="ban" />{l.blocks.length}</span>{:else if l.blocks.length}<span class="badge pending">{t().states.pending}</span>{:else}<span class="muted">–</span>{/if}</td>
              <td data-label={texts.origin}><span><Name text={l.source?.url ?? l.origin} max={50} />{#if l.source?.last_error}<br /><span class="small bad"><Name text={l.source.last_error} max={120} /></span>{/if}</span></td>
              <td data-label={texts.loaded}><Time at={l.loaded_at} relative /></td>
              <td data-label={texts.changedBy}><Name text={who(l.actor)} max={24} /></td>
            </tr>
          {/each}</tbody>
        </table></div>
        <More {list} />
      {/if}
    </section>
  {/if}
</div>
{#if addingFeed}<FeedDialog onclose={() => (addingFeed = false)} />{/if}
{#if blockingCountry}<CountryDialog onclose={() => (blockingCountry = false)} />{/if}
{#if importing}<Import onclose={() => (importing = false)} />{/if}
