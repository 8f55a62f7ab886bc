<script lang="ts">
  // The traffic of each customer in his own period.
  import Name from '../../components/common/Name.svelte';
  import { own } from '../../lib/i18n.svelte';
  import { bytes } from '../../lib/text';
  import type { InvoiceLine } from '../../lib/types';
  import { en } from './en';
  import Owner from './Owner.svelte';
  let { lines }: { lines: InvoiceLine[] } = $props();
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
    {#each lines as line (JSON.stringify([line.account, line.vm, line.start]))}
      <tr>
        <Owner of={line} />
        <td data-label={texts.period}>
          <div>
            <span class="num">{day(line.start)} – {day(line.end)}</span>
            {#if line.statement}<div class="small muted">{texts.statement(line.statement)}</div>{/if}
            {#if line.corrected_by}<div class="small warn">{texts.corrected(line.corrected_by.join(', '))}</div>{/if}
            {#if line.also_in_account}<div class="small muted">{texts.alsoInAccount}</div>{/if}
            {#if line.incomplete.length}
              <details class="small"><summary class="warn">{texts.incomplete}</summary><Name text={line.incomplete.join('; ')} max={300} /></details>
            {/if}
          </div>
        </td>
        <td data-label={texts.allowance} class="right num">{unlessZero(line.allowance)}</td>
        <td data-label={texts.added} class="right num">{unlessZero(line.added)}</td>
        <td data-label={texts.used} class="right num">{bytes(line.used)}</td>
        <td data-label={texts.excess} class="right num" class:warn={line.excess > 0}>{unlessZero(line.excess)}</td>
        <td data-label={texts.waived} class="right num">{unlessZero(line.waived_in + line.waived_out)}</td>
        <td data-label={texts.percentile} class="right num">{megabits(line.p95_in)} / {megabits(line.p95_out)}</td>
      </tr>
    {/each}
  </tbody>
</table>

<style>
  /* Long names wrap, rather than dates and amounts. */
  @media (min-width: 641px) {
    .num { white-space: nowrap; }
    th:first-child { min-width: 180px; }
    th:last-child { white-space: normal; overflow-wrap: normal; }
  }
</style>
