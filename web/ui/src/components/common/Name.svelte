<script lang="ts">
  // A text that strangers may have chosen: shortened, with control and direction characters made visible.
  import { visible } from '../../lib/text';
  import Unbroken from './Unbroken.svelte';
  /** lines: the text is a note, whose line breaks are shown. */
  let { text, max = 60, mono = false, lines = false }: { text: string; max?: number; mono?: boolean; lines?: boolean } = $props();
  const shown = $derived(visible(text, max, lines));
</script>

<bdi class:mono class:lines title={shown.length < text.length ? visible(text, 400, lines) : undefined}><Unbroken text={shown} /></bdi>

<style>
  .lines { white-space: pre-wrap; }
</style>
