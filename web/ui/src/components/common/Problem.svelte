<script lang="ts">
  // An error, with what to do about it unless advice is false. What it says about a field of the form around it is shown at that field.
  import { errorWording } from '../../lib/errors/loaded.svelte';
  import { t } from '../../lib/i18n.svelte';
  import { explainError, type Explained } from '../../lib/ui.svelte';
  import Icon from './Icon.svelte';
  import Said from './Said.svelte';
  let { error, advice = true, again }: { error: unknown; advice?: boolean; again?: () => void } = $props();
  let box: HTMLElement;
  let rest = $state.raw<Explained>();
  const e = $derived(rest ?? explainError(error));
  const shown = $derived(!!(e.title || again));
  $effect(() => {
    const placed = errorWording.module?.showAtFields(error, box, advice);
    rest = placed?.rest;
    return placed?.remove;
  });
</script>

<div bind:this={box} class={shown ? 'notice bad' : ''} role={shown ? 'alert' : undefined} hidden={!shown}>
  <Icon name="warn" />
  <div class="grow stack">
    <div><strong><Said text={e.title} max={600} /></strong> {advice ? e.todo : ''}</div>
    {#if e.fields.length}<ul class="small">{#each e.fields.slice(0, 8) as f}<li><Said text={f} max={300} /></li>{/each}</ul>{/if}
    {#if again}<div><button type="button" class="btn small" onclick={again}>{t().common.again}</button></div>{/if}
  </div>
</div>
