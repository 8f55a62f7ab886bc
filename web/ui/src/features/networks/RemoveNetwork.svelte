<script lang="ts">
  // Removes a network from the list.
  import Ask from '../../components/forms/Ask.svelte';
  import { offersForce, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { networkTexts } from './texts';
  let { prefix, onclose }: { prefix: string; onclose: () => void } = $props();
  const texts = $derived(networkTexts());
  let refused = $state(false);
  let force = $state(false);
  async function remove(key: string) {
    try {
      await send('DELETE', '/v1/networks', undefined, { key, query: { prefix, force } });
    } catch (e) {
      refused ||= offersForce(e);
      throw e;
    }
  }
</script>

<Ask title={texts.removeTitle(prefix)} word={t().common.delete} danger run={remove} {onclose}>
  <p>{texts.removeEffect}</p>
  {#if refused}<label class="check"><input type="checkbox" name="force" bind:checked={force} />{texts.forceRemoval}</label>{/if}
</Ask>
