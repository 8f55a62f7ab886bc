<script lang="ts">
  // What the set-up still lacks, each item with the button that opens its form. Items with the same form share a line.
  import Do from '../../components/forms/Do.svelte';
  import { fleet } from '../../lib/state.svelte';
  import type { Checklist } from '../../lib/types';
  import { forms } from './forms';
  import { checklistTexts } from './texts';
  const { advice, onopen }: { advice: Checklist['advice']; onopen: (code: string) => void } = $props();
  const texts = $derived(checklistTexts());
  const sharing = (a: Checklist['advice'][number]) => advice.filter((b) => b === a || (forms[a.code] && forms[b.code] === forms[a.code]));
</script>

<ul>
  {#each advice.filter((a) => sharing(a)[0] === a) as a (a.code)}
    {@const form = forms[a.code]}
    <li>
      <span
        >{sharing(a)
          .map((b) => texts.advice[b.code] ?? b.text)
          .join('. ')}</span
      >
      {#if form}<Do look="small" scope="admin" onclick={() => onopen(a.code)}>{texts.buttons[form.button]}</Do>
      {:else if a.code === 'no_customer_addresses'}<a class="btn small" href="/accounts">{texts.enterAddresses}</a>
      {:else}<code class="muted">{a.command}</code>{/if}
    </li>
  {/each}
</ul>
{#if !fleet.sees('admin')}<p class="small muted">{texts.needsAdmin}</p>{/if}

<style>
  li {
    display: flex;
    flex-wrap: wrap;
    align-items: baseline;
    justify-content: space-between;
    gap: 4px 12px;
  }
  span {
    flex: 1 1 280px;
  }
  li + li {
    margin-top: 8px;
  }
</style>
