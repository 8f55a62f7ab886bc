<script lang="ts">
  // All accounts, and whether each is online.
  import Empty from '../components/Empty.svelte';
  import Loading from '../components/Loading.svelte';
  import More from '../components/More.svelte';
  import Name from '../components/Name.svelte';
  import Problem from '../components/Problem.svelte';
  import Restriction from '../components/Restriction.svelte';
  import SaveCSV from '../components/SaveCSV.svelte';
  import { ofAccounts } from '../lib/columns';
  import { t } from '../lib/i18n.svelte';
  import { Paged } from '../lib/paged.svelte';
  import { href, router } from '../lib/router.svelte';
  import { fleet, readAllPages } from '../lib/state.svelte';
  import { labelled, oneLine } from '../lib/text';
  import type { Account } from '../lib/types';
  const list = new Paged<Account>('/v1/accounts', 100, () => fleet.rev.vms + fleet.rev.blocks);
  const search = $derived(router.query.get('search') ?? '');
  const query = $derived({ all: true, search });
  $effect(() => void list.load(query));
  let typing = 0;
  function typed(text: string) {
    clearTimeout(typing);
    typing = window.setTimeout(() => router.filter({ search: text }), 200);
  }
  $effect(() => () => clearTimeout(typing));
</script>

<div class="page">
  <div class="title">
    <h1>{t().nav.accounts}</h1>
    <SaveCSV name="accounts" read={() => readAllPages<Account>('/v1/accounts', query)} columns={ofAccounts} />
  </div>
  <label role="search">
    <span class="sr">{t().accounts.search}</span>
    <input type="search" placeholder={t().accounts.search} value={search} maxlength="255" spellcheck="false" oninput={(e) => typed(e.currentTarget.value)} />
  </label>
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
              <td data-label={t().vms.owner}><a href={href('accounts', a.id)}><strong><Name text={labelled(a.id, a.label)} max={80} /></strong></a></td>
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
    <section class="panel"><Empty icon="user" title={search ? t().search.none : t().accounts.empty}>{search ? '' : t().accounts.emptyMore}</Empty></section>
  {/if}
</div>

<style>
  /* A table becomes cards on a phone; a note that is empty needs no line there. */
  @media (max-width: 640px) { td:not(:has(*)):not(.num) { display: none; } }
</style>
