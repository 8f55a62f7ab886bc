<script lang="ts">
  // The state of a block, with the time at which a pending one starts.
  import { t } from '../../lib/i18n.svelte';
  import { markOf, wordsFor } from '../../lib/restriction';
  import type { Block } from '../../lib/types';
  import Time from '../common/Time.svelte';
  let { block: b }: { block: Block } = $props();
  const look = $derived({ active: markOf(b).look, pending: 'pending', lifted: '', ended: '' }[b.state]);
</script>

<span class="badge {look}">{b.paused ? t().unblock.pausedState : b.state === 'lifted' ? wordsFor(b).lifted : t().states[b.state]}</span>
{#if b.state === 'pending' && b.starts_at}
  <span class="small muted">{b.paused ? t().unblock.returns : ''} <Time at={b.starts_at} relative /></span>
{/if}
{#if b.state === 'active' && b.confirm_by}<span class="badge warn">{t().blocks.unconfirmed} <Time at={b.confirm_by} relative /></span>{/if}
