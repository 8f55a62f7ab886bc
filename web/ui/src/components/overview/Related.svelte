<script lang="ts">
  // Links to the other incidents that a line of the overview stands for.
  import { t } from '../../lib/i18n.svelte';
  import { kindName } from '../../lib/incidents';
  import type { Line } from '../../lib/needs';
  import { href } from '../../lib/router.svelte';
  let { to = [] }: { to: Line['related'] } = $props();
</script>

{#each to as { id, kind } (id)}
  <p class="small" data-related={kind}>{t().needs.also} <a href={href('incidents', id)}>{kindName(kind)}</a></p>
{/each}
