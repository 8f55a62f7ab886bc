<script lang="ts">
  // One threshold. An inherited one is text, and only an own one has a field.
  import { tick } from 'svelte';
  import { language, t } from '../../lib/i18n.svelte';
  import { kindName } from '../../lib/incidents';
  import { fleet } from '../../lib/state.svelte';
  import { num } from '../../lib/text';
  import { thresholdTexts } from '../../texts/thresholds';
  import Do from '../forms/Do.svelte';
  interface Props {
    kind: string;
    inForce: number;
    /** Whether inForce is an own value. */
    wasOwn: boolean;
    sudden: number | undefined;
    /** The own value: null while its field is empty, and undefined if the threshold is inherited. */
    value: number | null | undefined;
  }
  let { kind, inForce, wasOwn, sudden, value = $bindable() }: Props = $props();
  const texts = $derived(thresholdTexts());
  const unit = $derived(t().incidents.units[kind]);
  const isOwn = $derived(value !== undefined);
  const hint = $derived.by(() => {
    if (isOwn) return `${unit}; ${texts.zero}`;
    if (wasOwn) return texts.willInherit;
    if (!inForce) return texts.off;
    return `${num(inForce, language.lang)} ${unit}${sudden ? `; ${texts.sudden(num(sudden, language.lang))}` : ''}`;
  });
  const action = $derived(isOwn ? texts.reset : texts.change);
  let field = $state<HTMLInputElement>();
  async function toggle() {
    value = isOwn ? undefined : inForce;
    await tick();
    field?.focus();
  }
</script>

<div class="row" data-threshold={kind} data-own={isOwn}>
  <div class="grow">
    {kindName(kind)}
    {#if isOwn}<span class="badge accent">{texts.own}</span>{/if}
    <p class="small muted">{hint}</p>
  </div>
  {#if isOwn}
    <input
      type="number"
      name={kind}
      min="0"
      step="any"
      aria-label="{kindName(kind)}, {unit}"
      disabled={!fleet.sees('admin')}
      bind:value
      bind:this={field}
    />
  {/if}
  <Do scope="admin" look="small" label="{action}: {kindName(kind)}" onclick={() => void toggle()}>{action}</Do>
</div>

<style>
  .row {
    padding-block: 5px;
    border-top: 1px solid var(--line);
  }
  input[type='number'] {
    width: 110px;
  }
</style>
