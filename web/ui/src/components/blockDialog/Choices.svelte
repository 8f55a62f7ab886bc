<script lang="ts">
  // Several things to block together, each with a tick, and what was not found.
  import { namedIn, type Choice, type Pasted } from '../../lib/choices';
  import { hitIcons } from '../../lib/find';
  import { t } from '../../lib/i18n.svelte';
  import { targetOf, visible } from '../../lib/text';
  import type { BulkResult } from '../../lib/types';
  import { ui } from '../../lib/ui.svelte';
  import Icon from '../common/Icon.svelte';
  import Name from '../common/Name.svelte';
  import ProtectedNotice from '../protected/ProtectedNotice.svelte';
  import Warnings from './Warnings.svelte';
  /** trial: what blocking the chosen entries would do, and refused: reasons why entries can't be blocked, by their place in the list. */
  let { pasted = $bindable(), trial, refused, onclear }: { pasted: Pasted; trial: Map<number, BulkResult>; refused: Map<number, string>; onclear: () => void } = $props();
  const few = 30;
  const on = $derived(pasted.choices.filter((c) => c.on).length);
  /** Our side and the outside, with each entry's place in the list. No single tick selects both an attacker and its victim. */
  const groups = $derived((['ours', 'outside'] as const)
    .map((side) => ({ side, entries: [...pasted.choices.entries()].filter(([, c]) => !!c.outside === (side === 'outside')) }))
    .filter((group) => group.entries.length));
  const mixed = $derived(groups.length > 1);
  function set(on: boolean, entries: [number, Choice][]) {
    const places = new Map(entries);
    pasted = { ...pasted, choices: pasted.choices.map((c, i) => (places.has(i) ? { ...c, on } : c)) };
  }
  let asked = 0;
  async function chooseColumn(text: string, column: number) {
    asked = column;
    try {
      const found = await namedIn(text, undefined, column);
      if (asked === column) pasted = found;
    } catch (e) {
      ui.fail(e);
    }
  }
</script>

{#snippet clear()}<button type="button" class="btn small" onclick={onclear}>{t().block.other}</button>{/snippet}

{#snippet list(entries: [number, Choice][])}
  <ul class:mixed>
    {#each entries as [i, c] (i)}
      {@const subject = targetOf(c.target)}
      {@const result = trial.get(i)}
      <li>
        <label class="check"><input type="checkbox" checked={c.on} onchange={(e) => set(e.currentTarget.checked, [[i, c]])} />
          <Icon name={hitIcons[subject.kind]} label={t().targets[subject.kind]} /><span class="grow"><Name text={c.name} max={50} /> {#if c.hint}<span class="muted small"><Name text={c.hint} max={50} /></span>{/if}</span>{#if c.blocked}<span class="badge blocked">{t().vms.blocked}</span>{/if}</label>
        {#if c.context}<p class="muted small context" data-context><Name text={c.context} max={120} /></p>{/if}
        {#if refused.get(i)}<span class="small bad">{refused.get(i)}</span>
        {:else if result}<div class="stack told"><Warnings block={result.block} impact={result.impact} target={c.target} /><ProtectedNotice impact={result.impact} /></div>{/if}
      </li>
    {/each}
  </ul>
{/snippet}

<fieldset class="field" data-chosen={on}>
  <legend class="label">{t().block.target}</legend>
  {#if pasted.table}
    {@const table = pasted.table}
    <div class="columns" role="radiogroup" aria-labelledby="columns-label" data-columns={table.columns.length}>
      <strong id="columns-label">{t().block.whichColumn}</strong>
      {#each table.columns as c (c.number)}
        <label class="check"><input type="radio" name="column" value={c.number} checked={c.number === table.column} onchange={() => void chooseColumn(table.text, c.number)} />
          <span><Name text={c.name || t().block.column(c.number)} max={24} /> <span class="muted small"><Name text={c.example} max={24} /></span></span></label>
      {/each}
    </div>
  {/if}
  {#if mixed}<p class="small" data-mixed>{t().block.mixed}</p>{/if}
  {#each groups as { side, entries }, n (side)}
    {@const ticked = entries.filter(([, c]) => c.on).length}
    <div class="row" data-group={side}>
      <label class="check grow">
        <input
          type="checkbox" checked={ticked === entries.length} indeterminate={ticked > 0 && ticked < entries.length}
          onchange={(e) => set(e.currentTarget.checked, entries)} />
        <strong>{mixed || side === 'outside' ? `${t().block.groups[side]}: ` : ''}{t().block.several(ticked, entries.length)}</strong>
      </label>
      {#if n === 0}{@render clear()}{/if}
    </div>
    {@render list(entries)}
  {:else}<div class="row">{@render clear()}</div>{/each}
  {#if pasted.unknown.length}
    <p class="notice warn" data-unknown={pasted.unknown.length}><Icon name="search" /><span><strong>{t().block.unknown(pasted.unknown.length)}</strong> <bdi>{pasted.unknown.slice(0, few).map((u) => visible(u, 40)).join(', ')}</bdi>{pasted.unknown.length > few ? ' …' : ''}</span></p>
  {/if}
</fieldset>

<style>
  ul { max-height: 340px; overflow-y: auto; border: 1px solid var(--line); border-radius: 6px; }
  ul.mixed { max-height: 190px; }
  li { padding: 5px 10px; border-bottom: 1px solid var(--line); content-visibility: auto; contain-intrinsic-block-size: auto 32px; }
  li:last-child { border-bottom: 0; }
  .columns { display: flex; flex-wrap: wrap; gap: 4px 16px; padding: 8px 10px; border-radius: 6px; background: var(--accent-soft); }
  .columns strong { flex-basis: 100%; }
  .context { margin: 0 0 0 26px; overflow-wrap: anywhere; }
  .told { margin: 6px 0 3px; }
  .told:not(:has(*)) { display: none; }
  li .check { display: flex; }
</style>
