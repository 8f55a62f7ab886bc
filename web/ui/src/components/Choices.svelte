<script lang="ts">
  // Several things to block together, each with a tick, and what was not found.
  import type { Pasted } from '../lib/choices';
  import { hitIcons } from '../lib/find';
  import { t } from '../lib/i18n.svelte';
  import { targetOf, visible } from '../lib/text';
  import Icon from './Icon.svelte';
  import Name from './Name.svelte';
  /** refused: reasons why entries can't be blocked, by their place in the list. */
  let { pasted = $bindable(), refused, onclear }: { pasted: Pasted; refused: Map<number, string>; onclear: () => void } = $props();
  const few = 30;
  const on = $derived(pasted.choices.filter((c) => c.on).length);
  const set = (on: boolean, at?: number) => (pasted = { ...pasted, choices: pasted.choices.map((c, i) => (at === undefined || at === i ? { ...c, on } : c)) });
</script>

<fieldset class="field" data-chosen={on}>
  <legend class="label">{t().block.target}</legend>
  <div class="row">
    <label class="check grow"><input type="checkbox" checked={on === pasted.choices.length} indeterminate={on > 0 && on < pasted.choices.length} onchange={(e) => set(e.currentTarget.checked)} /><strong>{t().block.several(on, pasted.choices.length)}</strong></label>
    <button type="button" class="btn small" onclick={onclear}>{t().block.other}</button>
  </div>
  <ul>
    {#each pasted.choices as c, i (i)}
      {@const subject = targetOf(c.target)}
      <li>
        <label class="check"><input type="checkbox" checked={c.on} onchange={(e) => set(e.currentTarget.checked, i)} />
          <Icon name={hitIcons[subject.kind]} label={t().targets[subject.kind]} /><span class="grow"><Name text={c.name} max={50} /> {#if c.hint}<span class="muted small"><Name text={c.hint} max={50} /></span>{/if}</span>{#if c.held}<span class="badge blocked">{t().vms.held}</span>{/if}</label>
        {#if refused.get(i)}<span class="small bad">{refused.get(i)}</span>{/if}
      </li>
    {/each}
  </ul>
  {#if pasted.unknown.length}
    <p class="notice warn" data-unknown={pasted.unknown.length}><Icon name="search" /><span><strong>{t().block.unknown(pasted.unknown.length)}</strong> <bdi>{pasted.unknown.slice(0, few).map((u) => visible(u, 40)).join(', ')}</bdi>{pasted.unknown.length > few ? ' …' : ''}</span></p>
  {/if}
</fieldset>

<style>
  ul { max-height: 232px; overflow-y: auto; border: 1px solid var(--line); border-radius: 6px; }
  li { padding: 5px 10px; border-bottom: 1px solid var(--line); content-visibility: auto; contain-intrinsic-block-size: auto 32px; }
  li:last-child { border-bottom: 0; }
  li .check { display: flex; }
</style>
