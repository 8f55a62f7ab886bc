<script lang="ts">
  // What each account has used in a month.
  import Icon from '../../components/Icon.svelte';
  import Loading from '../../components/Loading.svelte';
  import Name from '../../components/Name.svelte';
  import Problem from '../../components/Problem.svelte';
  import SaveCSV from '../../components/SaveCSV.svelte';
  import { get } from '../../lib/api';
  import { language, own, t } from '../../lib/i18n.svelte';
  import { Live } from '../../lib/live.svelte';
  import { href, router } from '../../lib/router.svelte';
  import { bytes, num } from '../../lib/text';
  import type { TrafficOfMonth, UsageList } from '../../lib/types';
  import { en } from './en';
  import { byAccount, monthBefore, sum } from './sums';
  const maxRows = 500;
  const months = Array.from({ length: 13 }, (_, before) => monthBefore(before));
  const texts = $derived(own(en));
  const month = $derived(router.query.get('month') ?? months[0]!);
  const account = $derived(router.query.get('account') ?? '');
  const live = new Live(async (signal) => {
    const [traffic, apps] = await Promise.all([
      get<TrafficOfMonth>('/v1/traffic-usage', { month }, { signal }),
      get<UsageList>('/v1/app-usage', { month }, { signal }),
    ]);
    return { traffic, apps };
  }, { of: () => month, since: () => 0, everyMs: 60_000 });
  // The answer for another month must neither be shown nor saved under this month's name.
  const used = $derived(live.value?.traffic.month === month ? live.value : null);
  const chosen = (row: { account?: string }) => !account || row.account === account;
  const traffic = $derived(used?.traffic.items.filter(chosen) ?? []);
  const apps = $derived(used?.apps.items.filter(chosen) ?? []);
  const hours = (n: number) => num(Math.round(n * 100) / 100, language.lang);
</script>

{#snippet owner(id: string)}
  <td data-label={t().vms.owner}>{#if id}<a href={href('accounts', id)}><Name text={id} /></a>{:else}<span class="muted">{t().past.nobody}</span>{/if}</td>
{/snippet}

<div class="page">
  <div class="title">
    <h1>{texts.nav}</h1>
    <a class="btn" href="/bills?month={months[1]}{account && `&account=${encodeURIComponent(account)}`}">{texts.last}</a>
    <select aria-label={texts.month} value={month} onchange={(e) => router.filter({ month: e.currentTarget.value })}>
      {#each months as m (m)}<option value={m}>{m}</option>{/each}
    </select>
    <input type="search" aria-label={texts.account} placeholder={texts.account} value={account} onchange={(e) => router.filter({ account: e.currentTarget.value.trim() })} />
  </div>
  {#if live.error}<Problem error={live.error} again={() => live.soon()} />{/if}
  {#if !used}{#if !live.error}<Loading />{/if}
  {:else}
    {@const incomplete = used.traffic.incomplete}
    {@const trafficRows = byAccount(traffic)}
    {@const appRows = byAccount(apps)}
    <section class="panel" data-bills={month}>
      <header>
        <h2>{texts.traffic}</h2>
        <SaveCSV name="traffic-{month}" read={() => traffic} columns={{
          month: () => month, account: (r) => r.account, vm: (r) => r.vm, name: (r) => r.name, bytes_in: (r) => r.bytes_in, bytes_out: (r) => r.bytes_out,
          incomplete: (r) => r.incomplete ?? incomplete[0],
        }} />
      </header>
      {#each incomplete.slice(0, 3) as why (why)}<p class="body warn"><Icon name="warn" /> {texts.incomplete}: <Name text={why} max={300} /></p>{/each}
      {#if trafficRows.length}
        <table class="cards">
          <thead><tr><th>{t().vms.owner}</th><th class="right">{t().nav.vms}</th><th class="right">{t().needs.in}</th><th class="right">{t().needs.out}</th></tr></thead>
          <tbody>
            {#each trafficRows.slice(0, maxRows) as [id, rows] (id)}
              {@const why = rows.find((r) => r.incomplete)?.incomplete}
              <tr>
                {@render owner(id)}
                <td data-label={t().nav.vms} class="right num"><span>{#if why}<span class="badge warn" title={why}>{texts.incomplete}</span>{/if} {rows.length}</span></td>
                <td data-label={t().needs.in} class="right num">{bytes(sum(rows, (r) => r.bytes_in))}</td>
                <td data-label={t().needs.out} class="right num">{bytes(sum(rows, (r) => r.bytes_out))}</td>
              </tr>
            {/each}
          </tbody>
        </table>
        {#if trafficRows.length > maxRows}<p class="body muted">{texts.more(trafficRows.length - maxRows)}</p>{/if}
      {:else}<p class="body muted">{texts.noTraffic} {used.traffic.counting ? '' : texts.notCounting}</p>{/if}
    </section>
    <section class="panel">
      <header>
        <h2>{texts.apps}</h2>
        <SaveCSV name="apps-{month}" read={() => apps} columns={{
          month: () => month, account: (r) => r.account, app: (r) => r.app, host: (r) => r.host_name || r.host, host_owner: (r) => r.owner,
          core_hours: (r) => r.core_hours, memory_gib_hours: (r) => r.memory_gib_hours, sent: (r) => r.sent,
        }} />
      </header>
      {#if appRows.length}
        <table class="cards">
          <thead><tr><th>{t().vms.owner}</th><th class="right">{texts.coreHours}</th><th class="right">{texts.memoryHours}</th><th class="right">{texts.sent}</th></tr></thead>
          <tbody>
            {#each appRows.slice(0, maxRows) as [id, rows] (id)}
              <tr>
                {@render owner(id)}
                <td data-label={texts.coreHours} class="right num">{hours(sum(rows, (r) => r.core_hours))}</td>
                <td data-label={texts.memoryHours} class="right num">{hours(sum(rows, (r) => r.memory_gib_hours))}</td>
                <td data-label={texts.sent} class="right num">{bytes(sum(rows, (r) => r.sent))}</td>
              </tr>
            {/each}
          </tbody>
        </table>
        {#if appRows.length > maxRows}<p class="body muted">{texts.more(appRows.length - maxRows)}</p>{/if}
      {:else}<p class="body muted">{texts.noApps}</p>{/if}
    </section>
  {/if}
</div>

<style>
  .title select, .title input { width: auto; }
</style>
