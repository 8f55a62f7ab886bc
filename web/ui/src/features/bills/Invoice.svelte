<script lang="ts">
  // The traffic of each customer in his own period.
  import { own } from '../../lib/i18n.svelte';
  import { bytes } from '../../lib/text';
  import type { InvoiceLine } from '../../lib/types';
  import { daysTexts } from './daysTexts';
  import { en } from './en';
  import Gaps from './Gaps.svelte';
  import LineDays from './LineDays.svelte';
  import Owner from './Owner.svelte';
  let { lines, month }: { lines: InvoiceLine[]; month: string } = $props();
  const keyOf = (line: InvoiceLine) => JSON.stringify([line.account, line.vm, line.start]);
  const isEmpty = (line: InvoiceLine) => !(line.bytes_in + line.bytes_out + line.waived_in + line.waived_out + line.added);
  const sorted = $derived(lines.toSorted((a, b) => Number(isEmpty(a)) - Number(isEmpty(b))));
  let opened = $state(''); // the key of the line whose days are shown
  const texts = $derived(own(en));
  const unlessZero = (n: number) => (n ? bytes(n) : '–');
  const megabits = (rate: number | undefined) => (rate === undefined ? '?' : (rate / 1e6).toFixed(2));
  const day = (time: string) => time.slice(0, 10); // in the zone of the quota
</script>

<table class="cards">
  <thead>
    <tr>
      <th>{texts.customer}</th><th>{texts.period}</th>
      {#each [texts.allowance, texts.added, texts.used, texts.excess, texts.waived, texts.percentile] as name (name)}
        <th class="right">{name}</th>
      {/each}
    </tr>
  </thead>
  <tbody>
    {#each sorted as line (keyOf(line))}
      {@const open = opened === keyOf(line)}
      <tr>
        <Owner of={line} />
        <td data-label={texts.period}>
          <div>
            <span class="num">{day(line.start)} – {day(line.end)}</span>
            <div><button type="button" class="btn small" aria-expanded={open} onclick={() => (opened = open ? '' : keyOf(line))}>{daysTexts().byDay}</button></div>
            {#if line.statement}<div class="small muted">{texts.statement(line.statement)}</div>{/if}
            {#if line.corrected_by}<div class="small warn">{texts.corrected(line.corrected_by.join(', '))}</div>{/if}
            {#if line.also_in_account}<div class="small muted">{texts.alsoInAccount}</div>{/if}
            <Gaps reasons={line.incomplete} folded />
          </div>
        </td>
        <td data-label={texts.allowance} class="right num">{unlessZero(line.allowance)}</td>
        <td data-label={texts.added} class="right num">{unlessZero(line.added)}</td>
        <td data-label={texts.used} class="right num">{bytes(line.used)}</td>
        <td data-label={texts.excess} class="right num" class:warn={line.excess > 0}>{unlessZero(line.excess)}</td>
        <td data-label={texts.waived} class="right num">{unlessZero(line.waived_in + line.waived_out)}</td>
        <td data-label={texts.percentile} class="right num">{megabits(line.p95_in)} / {megabits(line.p95_out)}</td>
      </tr>
      {#if open}<tr><td colspan="8" class="days"><div><LineDays {line} {month} /></div></td></tr>{/if}
    {/each}
  </tbody>
</table>

<style>
  /* The chart takes its width from the table, and must not widen it. A cell itself can't be contained. */
  td.days > div { contain: inline-size; }
  @media (max-width: 640px) { td.days { display: block; } }
  /* Long names wrap, rather than dates and amounts. */
  @media (min-width: 641px) {
    .num { white-space: nowrap; }
    th:first-child { min-width: 180px; }
    th:last-child { white-space: normal; overflow-wrap: normal; }
  }
</style>
