<script lang="ts">
  // What each account has used in a month.
  import AccountName from '../../components/accounts/AccountName.svelte';
  import Icon from '../../components/common/Icon.svelte';
  import Loading from '../../components/common/Loading.svelte';
  import Problem from '../../components/common/Problem.svelte';
  import SaveCSV from '../../components/tables/SaveCSV.svelte';
  import { get } from '../../lib/api';
  import { language, own, t } from '../../lib/i18n.svelte';
  import { Live } from '../../lib/live.svelte';
  import { router } from '../../lib/router.svelte';
  import { bytes, num } from '../../lib/text';
  import type { Account, Page, PageInvoiceLine, QuotaList, TrafficCounting, UsageList, VM } from '../../lib/types';
  import { typedWords } from '../../lib/words';
  import CountingOff from './CountingOff.svelte';
  import { en } from './en';
  import Invoice from './Invoice.svelte';
  import Owner from './Owner.svelte';
  import { byAccount, monthBefore, sum } from './sums';
  const maxRows = 200;
  const maxNear = 20;
  const months = Array.from({ length: 13 }, (_, before) => monthBefore(before));
  const texts = $derived(own(en));
  const month = $derived(router.query.get('month') ?? ''); // none: each customer's present period
  const account = $derived(router.query.get('account') ?? '');
  const query = $derived({ ...(month ? { month } : {}), ...(account ? { account } : {}) });
  const search = $derived(new URLSearchParams(query).toString());
  const live = new Live(async (signal) => {
    const of = search;
    const [invoice, apps, near, counting] = await Promise.all([
      get<PageInvoiceLine>('/v1/traffic-invoice', { ...query, limit: maxRows }, { signal }),
      get<UsageList>('/v1/app-usage', query, { signal }),
      month ? null : get<QuotaList>('/v1/quotas', { ...query, near: 80 }, { signal }),
      get<TrafficCounting>('/v1/traffic-counting', {}, { signal }),
    ]);
    return { of, invoice, apps, near: near?.items ?? [], counting: counting.counting };
  }, { of: () => search, since: () => 0, everyMs: 60_000 });
  // The answer for another month must neither be shown nor saved under this month's name.
  const used = $derived(live.value?.of === search ? live.value : null);
  const apps = $derived(used?.apps.items ?? []);
  let allNear = $state(false);
  const maxMatches = 20;
  let matches = $state.raw<string[]>([]);
  function choose(id: string) {
    matches = [];
    router.filter({ account: id });
  }
  /** A line shows its account as “name” id, and may have a VM after a dot. */
  async function accountsFoundBy(text: string): Promise<string[]> {
    const search = /”\s*([^·]+)/.exec(text)?.[1]?.trim() || typedWords(text.split('·')[0]!).join(' ');
    const accounts = await get<Page<Account>>('/v1/accounts', { all: true, search, limit: maxMatches });
    if (accounts.items.some((a) => a.id === search)) return [search];
    if (accounts.items.length) return accounts.items.map((a) => a.id);
    const vms = await get<Page<VM>>('/v1/vms', { search, limit: maxMatches });
    const named = vms.items.filter((vm) => vm.name?.toLowerCase() === search.toLowerCase());
    return [...new Set((named.length ? named : vms.items).flatMap((vm) => vm.owner || []))];
  }
  /** Filters by the account with this id, name or VM. Any other text counts as an id, because a former account still has bills. */
  async function findAccount(text: string) {
    const ids = text ? await accountsFoundBy(text).catch(() => []) : [];
    const [only] = ids;
    if (!only || ids.includes(text)) choose(text);
    else if (ids.length === 1 && !only.includes(text)) choose(only); // a part of an id may be the whole id of a former account
    else {
      choose(text);
      matches = ids;
    }
  }
  const hours = (n: number) => num(Math.round(n * 100) / 100, language.lang);
</script>

<div class="page">
  <div class="title">
    <h1>{texts.nav}</h1>
    <a class="btn" href="/bills?month={months[1]}{account && `&account=${encodeURIComponent(account)}`}">{texts.last}</a>
    <select aria-label={texts.month} value={month} onchange={(e) => router.filter({ month: e.currentTarget.value })}>
      <option value="">{texts.present}</option>
      {#each months as m (m)}<option value={m}>{m}</option>{/each}
    </select>
    <input type="search" aria-label={texts.account} placeholder={texts.account} value={account} onchange={(e) => void findAccount(e.currentTarget.value.trim())} />
  </div>
  {#if matches.length}
    <p class="row" data-matches>{texts.which}
      {#each matches as id (id)}<button type="button" class="btn small" onclick={() => choose(id)}><AccountName {id} /></button>{/each}
    </p>
  {/if}
  {#if live.error}<Problem error={live.error} again={() => live.soon()} />{/if}
  {#if !used}{#if !live.error}<Loading />{/if}
  {:else}
    {@const appRows = byAccount(apps)}
    {#if used.near.length}
      <section class="panel" data-near>
        <header><h2>{texts.near}</h2></header>
        <table class="cards">
          <thead><tr><th>{texts.customer}</th><th class="right">{texts.used}</th><th class="right">{texts.share}</th></tr></thead>
          <tbody>
            {#each used.near.slice(0, allNear ? undefined : maxNear) as quota (quota.id)}
              <tr>
                <Owner of={quota} />
                <td data-label={texts.used} class="right num">{bytes(quota.period.used)} / {bytes(quota.period.allowed)}</td>
                <td data-label={texts.share} class="right num">{Math.floor((100 * quota.period.used) / quota.period.allowed)} %</td>
              </tr>
            {/each}
          </tbody>
        </table>
        {#if used.near.length > maxNear && !allNear}
          <p class="body"><button type="button" class="btn" onclick={() => (allNear = true)}>{texts.all(used.near.length)}</button></p>
        {/if}
      </section>
    {/if}
    <section class="panel" data-bills={month}>
      <header>
        <h2>{texts.traffic}</h2>
        <a class="btn" href="/v1/traffic-invoice.csv?{search}" download="traffic-{month || 'now'}.csv"><Icon name="down" />{t().common.csv}</a>
        {#if used.invoice.items.some((line) => line.statement)}
          <a class="btn" href="/v1/traffic-statements.csv?{search}" download="statements-{month}.csv">
            <Icon name="down" />{texts.statements}
          </a>
        {/if}
      </header>
      {#if used.invoice.items.length}<div class="scroll"><Invoice lines={used.invoice.items} {month} /></div>
      {:else if used.counting}<p class="body muted">{texts.noTraffic}</p>{/if}
      {#if used.invoice.next}<p class="body muted">{texts.more}</p>{/if}
      {#if !used.counting}
        <div class="body">
          <CountingOff onchange={() => live.soon()} />
        </div>
      {/if}
    </section>
    <section class="panel">
      <header>
        <h2>{texts.apps}</h2>
        <SaveCSV name="apps-{used.apps.month}" read={() => apps} columns={{
          month: () => used.apps.month, account: (r) => r.account, app: (r) => r.app, host: (r) => r.host_name || r.host, host_owner: (r) => r.owner,
          core_hours: (r) => r.core_hours, memory_gib_hours: (r) => r.memory_gib_hours, sent: (r) => r.sent,
        }} />
      </header>
      {#if appRows.length}
        <table class="cards">
          <thead><tr><th>{texts.customer}</th><th class="right">{texts.coreHours}</th><th class="right">{texts.memoryHours}</th><th class="right">{texts.sent}</th></tr></thead>
          <tbody>
            {#each appRows.slice(0, maxRows) as [id, rows] (id)}
              <tr>
                <Owner of={{ account: id }} />
                <td data-label={texts.coreHours} class="right num">{hours(sum(rows, (r) => r.core_hours))}</td>
                <td data-label={texts.memoryHours} class="right num">{hours(sum(rows, (r) => r.memory_gib_hours))}</td>
                <td data-label={texts.sent} class="right num">{bytes(sum(rows, (r) => r.sent))}</td>
              </tr>
            {/each}
          </tbody>
        </table>
        {#if appRows.length > maxRows}<p class="body muted">{texts.more}</p>{/if}
      {:else}<p class="body muted">{texts.noApps}</p>{/if}
    </section>
  {/if}
</div>

<style>
  .title select, .title input { width: auto; }
</style>
