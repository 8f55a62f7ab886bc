<script lang="ts">
  // The billed traffic of a VM or an account, for the page of either.
  import AccountName from '../../components/accounts/AccountName.svelte';
  import Loading from '../../components/common/Loading.svelte';
  import Name from '../../components/common/Name.svelte';
  import Problem from '../../components/common/Problem.svelte';
  import { get } from '../../lib/api';
  import { own } from '../../lib/i18n.svelte';
  import { Live } from '../../lib/live.svelte';
  import { bytes } from '../../lib/text';
  import type { TrafficDays } from '../../lib/types';
  import CountingOff from './CountingOff.svelte';
  import Days from './Days.svelte';
  import { daysTexts } from './daysTexts';
  import { en } from './en';
  import { monthBefore } from './sums';
  const { of }: { of: { vm: string } | { account: string } } = $props();
  const maxCharts = 4;
  const months = Array.from({ length: 13 }, (_, before) => monthBefore(before));
  const texts = $derived(daysTexts());
  const bills = $derived(own(en));
  let month = $state(''); // none: the present periods
  const query = $derived({ ...of, ...(month ? { month } : {}) });
  const search = $derived(new URLSearchParams(query).toString());
  const live = new Live(async (signal) => ({ of: search, traffic: await get<TrafficDays>('/v1/traffic-days', query, { signal }) }), {
    of: () => search,
    since: () => 0,
    everyMs: 60_000,
  });
  const traffic = $derived(live.value?.of === search ? live.value.traffic : null);
  const lines = $derived(traffic?.lines ?? []);
  const charted = $derived(
    lines
      .filter((l) => l.days)
      .toSorted((a, b) => b.used - a.used)
      .slice(0, 'vm' in of ? undefined : maxCharts),
  );
</script>

<section class="panel" data-billed>
  <header>
    <h2>{texts.title}</h2>
    <select aria-label={bills.month} bind:value={month}>
      <option value="">{bills.present}</option>
      {#each months as m (m)}<option value={m}>{m}</option>{/each}
    </select>
  </header>
  <div class="body stack">
    {#if live.error}<Problem error={live.error} again={() => live.soon()} />{:else if !traffic}<Loading />{/if}
    {#each charted as line (JSON.stringify([line.account, line.vm, line.start]))}
      <p>
        <strong>{line.allowance ? texts.usedOf(bytes(line.used), bytes(line.allowance + line.added)) : texts.used(bytes(line.used))}</strong
        >
        <span class="small muted">
          {#if line.account}· <AccountName id={line.account} />{/if}
          {#if line.vm}· <Name text={line.name || line.vm} />{/if}
          · <span class="num">{line.start.slice(0, 10)} – {line.end.slice(0, 10)}</span>
          {#if line.statement}· {bills.statement(line.statement)}{/if}
          {#if line.also_in_account}· {bills.alsoInAccount}{/if}
        </span>
      </p>
      <Days {line} />
    {/each}
    {#if lines.length > charted.length}<a href="/bills?{search}">{texts.moreLines}</a>{/if}
    {#if traffic && !traffic.counting}
      <CountingOff onchange={() => live.soon()} />
    {:else if traffic && !lines.length}<p class="muted">{bills.noTraffic}</p>{/if}
  </div>
</section>

<style>
  header select {
    width: auto;
  }
</style>
