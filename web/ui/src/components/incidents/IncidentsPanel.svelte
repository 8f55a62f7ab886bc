<script lang="ts">
  // The latest incidents, the open ones first. Without incidents, nothing is shown.
  import { get } from '../../lib/api';
  import type { Incidents } from '../../lib/types';
  import { t } from '../../lib/i18n.svelte';
  import { Live } from '../../lib/live.svelte';
  import { fleet } from '../../lib/state.svelte';
  import IncidentRows from './IncidentRows.svelte';
  let { vm = '', open = false }: { /** Shows only incidents of this VM. */ vm?: string; /** Shows only incidents that have not ended. */ open?: boolean } = $props();
  const maxRows = 10;
  const live = new Live((signal) => get<Incidents>('/v1/incidents', { limit: maxRows, vm }, { signal }), { of: () => vm, since: () => fleet.rev.objects + fleet.rev.blocks, gapMs: 3_000 });
  const items = $derived((live.value?.items ?? []).filter((i) => !open || !i.ended));
</script>

{#if items.length}
  <section class="panel" data-incidents={items.filter((i) => !i.ended).length}>
    <header><h2>{t().incidents.title}</h2><a class="small" href="/incidents{vm ? `?search=${encodeURIComponent(vm)}` : ''}">{t().common.all}</a></header>
    <IncidentRows {items} vm={!vm} />
  </section>
{/if}
