<script lang="ts">
  // One line of the invoice: its days as a chart, its largest VMs, and the figures that add up to it.
  import Plot from '../../components/charts/Plot.svelte';
  import Name from '../../components/common/Name.svelte';
  import { midnightOf } from '../../lib/days';
  import { language, own, t } from '../../lib/i18n.svelte';
  import type { Lane } from '../../lib/lanes';
  import { href } from '../../lib/router.svelte';
  import { bytes, num } from '../../lib/text';
  import type { TrafficAmount, TrafficLine } from '../../lib/types';
  import { daysTexts } from './daysTexts';
  import { en } from './en';
  import Gaps from './Gaps.svelte';
  import { sum } from './sums';
  const { line }: { line: TrafficLine } = $props();
  const maxVMs = 10;
  const halfDay = 43200;
  const texts = $derived(daysTexts());
  const bills = $derived(own(en));
  const days = $derived(line.days ?? []);
  const vms = $derived(line.vms ?? []);
  const waived = (amount: TrafficAmount) => amount.waived_in + amount.waived_out;
  const hasWaived = $derived(days.some((d) => waived(d) > 0));
  const data = $derived([days.map((d) => midnightOf(d.day)), days.map((d) => d.used), ...(hasWaived ? [days.map(waived)] : [])]);
  const gaps = $derived.by((): Lane => {
    const invoice = `/bills?${new URLSearchParams({ month: line.start.slice(0, 7), ...(line.account ? { account: line.account } : {}) })}`;
    const reach = halfDay - 1800; // bars must not overlap, also when a day has 23 hours
    const bar = (day: string) => {
      const at = midnightOf(day);
      return { id: day, from: at - reach, to: at + reach, text: `${day}: ${texts.gaps}`, href: invoice };
    };
    return { icon: 'warn', look: 'warn', label: texts.gaps, bars: days.filter((d) => d.gap).map((d) => bar(d.day)) };
  });
</script>

{#snippet figures(name: string, amount: TrafficAmount, sign = '')}
  <tr>
    <th scope="row">{name}</th>
    {#each [amount.bytes_in, amount.bytes_out, waived(amount)] as n, i (i)}<td class="right num">{n ? sign + bytes(n) : '–'}</td>{/each}
    <td class="right num">{amount.used ? sign : ''}{num(amount.used, language.lang)}</td>
  </tr>
{/snippet}

<div class="stack" data-days={line.vm ?? ''}>
  <Plot
    daily
    {data}
    labels={hasWaived ? [bills.used, bills.waived] : [bills.used]}
    colors={['accent', 'ok']}
    unit="B"
    title={texts.title}
    lanes={[gaps]}
  />
  <p class="small muted">
    {t().quota.counts[line.counts]}
    {#if line.other_vms}{texts.share(bytes(line.other_vms.used))}{/if}
  </p>
  {#if line.undated}<p class="small warn">{texts.undated}: {bytes(line.undated.used)}</p>{/if}
  {#if line.late}<p class="small warn">{texts.late}: {bytes(line.late.used)}</p>{/if}
  <Gaps reasons={line.incomplete} />
  {#if vms.length > 1}
    <ul aria-label={texts.byVM}>
      {#each vms.slice(0, maxVMs) as vm (vm.vm)}
        <li class="row">
          <a class="grow" href={href('vms', vm.vm)}><Name text={vm.name || vm.vm} /></a><span class="num">{bytes(vm.used)}</span>
        </li>
      {/each}
      {#if vms.length > maxVMs}
        <li class="row">
          <span class="grow">{texts.moreVMs(vms.length - maxVMs)}</span>
          <span class="num">{bytes(sum(vms.slice(maxVMs), (vm) => vm.used))}</span>
        </li>
      {/if}
    </ul>
  {/if}
  <details>
    <summary class="small">{texts.table(line.zone)}</summary>
    <div class="scroll figures">
      <table>
        <thead>
          <tr>
            <th>{texts.day}</th>
            {#each [texts.in, texts.out, bills.waived, texts.bytes] as name (name)}<th class="right">{name}</th>{/each}
          </tr>
        </thead>
        <tbody>
          {#each days as day (day.day)}{@render figures(day.gap ? `${day.day} (${texts.gap})` : day.day, day)}{/each}
          {#if line.other_vms}{@render figures(texts.otherVMs, line.other_vms)}{/if}
          {#if line.undated}{@render figures(texts.undated, line.undated)}{/if}
          {#if line.late}{@render figures(texts.late, line.late, '−')}{/if}
          {@render figures(texts.invoice, line)}
        </tbody>
      </table>
    </div>
  </details>
</div>

<style>
  summary {
    color: var(--muted);
    cursor: pointer;
  }
  /* The invoice's table turns into cards on phones, but this one inside it stays a table. */
  div.figures thead {
    position: static;
    clip-path: none;
  }
  div.figures tbody {
    display: table-row-group;
  }
  div.figures tr {
    display: table-row;
  }
  div.figures td {
    display: table-cell;
    width: auto;
    padding: 6px 10px;
    border-bottom: 1px solid var(--line);
    text-align: right;
    white-space: nowrap;
  }
  tbody th {
    min-width: 8em;
    white-space: normal;
  }
</style>
