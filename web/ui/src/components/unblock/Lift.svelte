<script lang="ts">
  // The button that opens the dialog for lifting a block.
  import { t } from '../../lib/i18n.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { ui } from '../../lib/ui.svelte';
  import Do from '../forms/Do.svelte';
  import Icon from '../common/Icon.svelte';
  let { id, reason, state: at = 'active', small = false, subject = '' }:
    { id: string; reason: string; state?: string; small?: boolean; subject?: string } = $props();
  const scope = $derived(fleet.liftScope(reason));
  const word = $derived(at === 'pending' ? t().blocks.cancel : t().blocks.lift);
</script>

<Do look={small ? 'small' : ''} {scope} label={`${word} ${id}`} onclick={() => (ui.lift = { id, reason, state: at, subject })}><Icon name="unlock" />{word}</Do>
