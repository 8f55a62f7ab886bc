<script lang="ts">
  // What a VM or an account is allowed: its quotas, the thresholds of incidents, and new exemptions.
  import AddExemption from '../../features/exemptions/AddExemption.svelte';
  import { t } from '../../lib/i18n.svelte';
  import { fleet } from '../../lib/state.svelte';
  import type { TrafficQuota } from '../../lib/types';
  import Do from '../forms/Do.svelte';
  import QuotaEdit from './QuotaEdit.svelte';
  import QuotaPanel from './QuotaPanel.svelte';
  import Thresholds from '../incidents/Thresholds.svelte';
  let { of, quotas, onchange }: { of: { vm: string } | { account: string }; quotas: TrafficQuota[]; onchange: () => void } = $props();
  const id = $derived('vm' in of ? `vm:${of.vm}` : `account:${of.account}`);
  let adding = $state(false);
</script>

{#each quotas as quota (quota.id)}<QuotaPanel {quota} {onchange} />{/each}
<div class="row">
  {#if !quotas.some((q) => q.id === id)}<Do scope={fleet.blockScope} onclick={() => (adding = true)}>{t().quota.set}</Do>{/if}
  {#if fleet.sees('viewer')}<Thresholds {id} query={of} />{/if}
  <AddExemption subject={of} />
</div>
{#if adding}<QuotaEdit {id} ondone={onchange} onclose={() => (adding = false)} />{/if}
