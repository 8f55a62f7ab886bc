<script lang="ts">
  // An error, with what to do about it unless advice is false.
  import { t } from '../../lib/i18n.svelte';
  import { explainError } from '../../lib/ui.svelte';
  import Icon from './Icon.svelte';
  import Said from './Said.svelte';
  let { error, advice = true, again }: { error: unknown; advice?: boolean; again?: () => void } = $props();
  const e = $derived(explainError(error));
</script>

<div class="notice bad" role="alert">
  <Icon name="warn" />
  <div class="grow stack">
    <div><strong><Said text={e.title} max={600} /></strong> {advice ? e.todo : ''}</div>
    {#if e.fields.length}<ul class="small">{#each e.fields.slice(0, 8) as f}<li><Said text={f} max={300} /></li>{/each}</ul>{/if}
    {#if again}<div><button type="button" class="btn small" onclick={again}>{t().common.again}</button></div>{/if}
  </div>
</div>
