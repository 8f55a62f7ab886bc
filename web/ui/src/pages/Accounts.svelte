<script lang="ts">
  // All accounts, and whether each is online.
  import Empty from '../components/tables/Empty.svelte';
  import Filters from '../components/tables/Filters.svelte';
  import Loading from '../components/common/Loading.svelte';
  import More from '../components/tables/More.svelte';
  import Name from '../components/common/Name.svelte';
  import Partly from '../components/tables/Partly.svelte';
  import Problem from '../components/common/Problem.svelte';
  import Restriction from '../components/blocks/Restriction.svelte';
  import SaveCSV from '../components/tables/SaveCSV.svelte';
  import SearchField from '../components/tables/SearchField.svelte';
  import { profiles } from '../lib/accountNames.svelte';
  import { ofAccounts } from '../lib/columns';
  import { language, t } from '../lib/i18n.svelte';
  import { Paged } from '../lib/paged.svelte';
  import { href, router } from '../lib/router.svelte';
  import { accountCells } from '../lib/rowCells';
  import { Searched } from '../lib/searched.svelte';
  import { fleet } from '../lib/state.svelte';
  import { labelled, num, oneLine } from '../lib/text';
  import type { Account } from '../lib/types';
  const list = new Searched(new Paged<Account>('/v1/accounts', 100, () => fleet.rev.vms + fleet.rev.blocks + profiles.revision), accountCells);
  const search = $derived(router.query.get('search') ?? '');
  const blocked = $derived(router.query.get('blocked') ?? '');
  const sort = $derived(router.query.get('sort') ?? 'id');
  const order = $derived(router.query.get('order') ?? 'asc');
  const query = $derived({ all: true, search, blocked, sort, order });
  $effect(() => void list.load(query));
  function sortBy(choice: string) {
    const [sort = '', order = ''] = choice.split(' ');
    router.filter({ sort, order });
  }
</script>

<div class="page">
  <div class="title">
    <h1>{t().nav.accounts} {#if list.total !== undefined}<span class="badge num">{num(list.total, language.lang)}</span>{/if}</h1>
    <SaveCSV name="accounts" read={() => list.all(query)} columns={ofAccounts} />
  </div>
  <Filters names={['blocked', 'sort']}>
    {#snippet field()}
      <SearchField label={t().accounts.search} />
    {/snippet}
    <select aria-label={t().vms.restriction} value={blocked} onchange={(e) => router.filter({ blocked: e.currentTarget.value })}>
      {#each Object.entries(t().accounts.blocked) as [value, text] (value)}<option {value}>{text}</option>{/each}
    </select>
    <select aria-label={t().audit.order} value="{sort} {order}" onchange={(e) => sortBy(e.currentTarget.value)}>
      {#each Object.entries(t().accounts.orders) as [value, text] (value)}<option {value}>{text}</option>{/each}
    </select>
  </Filters>
  {#if list.error}<Problem error={list.error} again={() => void list.load(query)} />{/if}
  {#if !list.loaded}<Loading />
  {:else if list.items.length}
    <section class="panel scroll">
      <table class="cards">
        <thead>
          <tr><th>{t().vms.owner}</th><th>{t().vms.columns.holds}</th><th class="right">{t().nav.vms}</th><th class="right">{t().accounts.services}</th><th>{t().block.note}</th></tr>
        </thead>
        <tbody>
          {#each list.items as a (a.id)}
            <tr data-account={a.id}>
              <td data-label={t().vms.owner}><a href={href('accounts', a.id)}><strong><Name text={labelled(a.id, a.name ?? a.label)} max={80} /></strong></a></td>
              <td data-label={t().vms.columns.holds}><span>{#if a.restriction}<Restriction of={a.restriction} brief={a.restriction.level === 'partial'} />{/if}</span></td>
              <td data-label={t().nav.vms} class="right num">{a.vms}</td>
              <td data-label={t().accounts.services} class="right num">{a.services?.length ?? 0}</td>
              <td data-label={t().block.note}>{#if a.note}<Name text={oneLine(a.note)} max={70} />{/if}</td>
            </tr>
          {/each}
        </tbody>
      </table>
      <More {list} />
    </section>
  {:else if !list.error}
    <section class="panel"><Empty icon="user" title={search || blocked ? t().search.none : t().accounts.empty}>{search || blocked ? '' : t().accounts.emptyMore}</Empty></section>
  {/if}
  <Partly {list} />
</div>

<style>
  /* A table becomes cards on a phone; a note that is empty needs no line there. */
  @media (max-width: 640px) { td:not(:has(*)):not(.num) { display: none; } }
</style>
