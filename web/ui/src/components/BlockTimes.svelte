<script lang="ts">
  // When a block starts and ends. Users choose one of the usual times, or type one as on the command line.
  import type { BlockForm } from '../lib/blockForm';
  import { language, t } from '../lib/i18n.svelte';
  import { withWeekday } from '../lib/time';
  import { lengthOf, when } from '../lib/when';
  let { form: f = $bindable() }: { form: BlockForm } = $props();
  const usual = { start: ['', '1h', 'tomorrow 9:00'], end: ['', '1h', '6h', '1d', '7d'] };
  const fields = ['start', 'end'] as const;
  let other = $state({ start: false, end: false });
  const names = $derived({ start: t().block.starts, end: t().block.ends } as Record<(typeof fields)[number], Record<string, string>>);
  function told(text: string): string {
    const at = when(text);
    return at ? withWeekday(at.toISOString(), language.lang) : t().block.noTime;
  }
</script>

<div class="stack">
  {#each fields as k (k)}
    {@const own = other[k] || !usual[k].includes(f[k])}
    <fieldset class="field">
      <legend class="label">{t().block[k]}</legend>
      <div class="seg">
        {#each usual[k] as v (v)}<label><input type="radio" name={k} value={v} checked={!own && f[k] === v} onchange={() => { other[k] = false; f[k] = v; }} /><span>{names[k][v]}</span></label>{/each}
        <label><input type="radio" name={k} value="at" checked={own} onchange={() => (other[k] = true)} /><span>{t().block.at}</span></label>
      </div>
      {#if own}
        <input type="text" id="b-{k}" aria-label={t().block[k]} aria-describedby="b-{k}-is" placeholder={t().block.timeHint} maxlength="60" spellcheck="false" bind:value={f[k]} />
        <span class="hint" id="b-{k}-is">{f[k] && !(k === 'end' && lengthOf(f[k])) ? told(f[k]) : t().block.timeHint}</span>
      {/if}
    </fieldset>
  {/each}
</div>
