<script lang="ts">
  // A problem of a node, with advice. In other languages than English, the server's text follows, because only that has names and numbers.
  import { t } from '../lib/i18n.svelte';
  import type { Status } from '../lib/types';
  import Said from './Said.svelte';
  const { p, shorten = (text) => text }: { shorten?: (text: string) => string; p: Pick<Status['problems'][number], 'code' | 'text'> } = $props();
  const own = $derived(t().errors.own?.problems[p.code]);
  const max = 4000; // the advice comes last, and must not be cut off
</script>

{#if own}{shorten(own)} <span class="small muted" lang="en"><Said text={shorten(p.text)} {max} /></span>{:else}<Said text={shorten(p.text)} {max} />{/if}
