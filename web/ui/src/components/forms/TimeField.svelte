<script lang="ts">
  // A field for a time or a duration as people type it. It echoes the result with its zone.
  import { t } from '../../lib/i18n.svelte';
  import type { TypedTime } from '../../lib/typedTime.svelte';
  import TimeEcho from './TimeEcho.svelte';
  /** TimeEcho explains hint and from. */
  let {
    id,
    label,
    time,
    hint = '',
    from = '',
    onchange,
  }: { id: string; label: string; time: TypedTime; hint?: string; from?: string; onchange?: () => void } = $props();
</script>

<div class="field">
  <label for={id}>{label}</label>
  <input
    {id}
    type="text"
    maxlength="60"
    autocomplete="off"
    spellcheck="false"
    aria-describedby="{id}-is"
    aria-invalid={!!time.parsed?.problem}
    placeholder={time.past ? t().typedTime.pastExamples : t().typedTime.examples}
    bind:value={time.text}
    {onchange}
  />
  <TimeEcho id="{id}-is" {time} {hint} {from} />
</div>
