<script lang="ts">
  // The days of a line that is opened in the invoice.
  import Loading from '../../components/common/Loading.svelte';
  import Problem from '../../components/common/Problem.svelte';
  import { get } from '../../lib/api';
  import { own } from '../../lib/i18n.svelte';
  import { Live } from '../../lib/live.svelte';
  import type { InvoiceLine, TrafficDays } from '../../lib/types';
  import Days from './Days.svelte';
  import { en } from './en';
  const { line, month }: { line: InvoiceLine; month: string } = $props();
  const query = $derived({
    ...(month ? { month } : {}),
    ...(line.account ? { account: line.account } : {}),
    ...(line.vm ? { vm: line.vm } : {}),
  });
  const live = new Live((signal) => get<TrafficDays>('/v1/traffic-days', query, { signal }), {
    of: () => JSON.stringify(query),
    since: () => line.used + line.waived_in + line.waived_out,
  });
  const found = $derived(live.value?.lines.find((l) => l.account === line.account && l.vm === line.vm && l.start === line.start));
</script>

{#if live.error}<Problem error={live.error} again={() => live.soon()} />
{:else if !live.value}<Loading />
{:else if found}<Days line={found} />
{:else}<p class="muted">{own(en).noTraffic}</p>{/if}
