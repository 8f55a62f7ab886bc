<script lang="ts">
  // The button that changes the senders and the ports of a filter. It reads the filter first, so that the form has its present revision.
  import Icon from '../../components/common/Icon.svelte';
  import Do from '../../components/forms/Do.svelte';
  import { get, path } from '../../lib/api';
  import type { Block } from '../../lib/types';
  import { ui } from '../../lib/ui.svelte';
  import FilterDialog from './FilterDialog.svelte';
  import { filterTexts } from './texts';
  let { id, bySupport, small = false }: { id: string; bySupport: boolean | undefined; small?: boolean } = $props();
  const word = $derived(small ? filterTexts().editBriefly : filterTexts().edit);
  let block = $state.raw<Block | null>(null);

  async function open() {
    try {
      block = await get<Block>(path('blocks', id));
    } catch (e) {
      ui.fail(e);
    }
  }
</script>

<Do look={small ? 'small' : ''} scope={bySupport ? 'support' : 'operator'} label={`${word} ${id}`} onclick={() => void open()}
  ><Icon name="edit" />{word}</Do
>
{#if block}
  <FilterDialog target={block.target} field={block.from ? 'from' : 'except_from'} earlier={block} edits onclose={() => (block = null)} />
{/if}
