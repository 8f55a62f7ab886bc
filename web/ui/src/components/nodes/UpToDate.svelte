<script lang="ts">
  // Says whether a node enforces all changes, or when it last answered.
  import { language, t } from '../../lib/i18n.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { local } from '../../lib/time';
  import type { Node } from '../../lib/types';
  let { node: n }: { node: Node } = $props();
  const late = $derived(fleet.late(n));
</script>

<span class={late === 0 && n.healthy ? 'ok' : 'warn'}>{#if n.enforced_index === 0}{t().map.unknown}{:else if !n.healthy}{t().map.lastHeard(n.last_heard ? local(n.last_heard, language.lang) : '–')}{:else if late === 0}{t().map.inForce}{:else}{t().map.late(late)}{/if}</span>
