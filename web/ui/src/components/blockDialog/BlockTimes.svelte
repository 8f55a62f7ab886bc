<script lang="ts">
  // When a block starts and ends. Users choose one of the usual times, or type one as on the command line.
  import { untrack } from 'svelte';
  import type { BlockForm } from '../../lib/blockForm';
  import { t } from '../../lib/i18n.svelte';
  import type { TypedTime } from '../../lib/typedTime.svelte';
  import TimeEcho from '../forms/TimeEcho.svelte';
  /** The form has the texts, which recipes fill in, and times follows them. */
  let { form: f = $bindable(), times }: { form: BlockForm; times: Record<'start' | 'end', TypedTime> } = $props();
  const usual = { start: ['', '1h', 'tomorrow 9:00'], end: ['', '1h', '6h', '1d', '7d'] };
  const fields = ['start', 'end'] as const;
  let other = $state({ start: false, end: false });
  const names = $derived({ start: t().block.starts, end: t().block.ends } as Record<(typeof fields)[number], Record<string, string>>);
  $effect.pre(() => {
    const { start, end } = f;
    untrack(() => {
      times.start.text = start;
      times.end.text = end;
    });
  });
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
        <input
          type="text" id="b-{k}" aria-label={t().block[k]} aria-describedby="b-{k}-is" aria-invalid={!!times[k].parsed?.problem}
          placeholder={t().typedTime.examples} maxlength="60" autocomplete="off" spellcheck="false"
          bind:value={f[k]} oninput={() => (other[k] = true)} />
      {/if}
      {#if own || f[k]}<TimeEcho id="b-{k}-is" time={times[k]} hint={names[k][''] ?? ''} from={k === 'end' ? times.start.at : ''} />{/if}
    </fieldset>
  {/each}
</div>
