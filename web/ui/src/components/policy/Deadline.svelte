<script lang="ts">
  // Says why a response that acts has no block now: the customer's deadline is still to come, or the customer has a trial.
  import { t } from '../../lib/i18n.svelte';
  import type { PolicyResponse } from '../../lib/types';
  import Time from '../common/Time.svelte';
  let { response }: { response: PolicyResponse } = $props();
</script>

{#if response.on_trial}<br /><span class="small">{t().policies.onTrial}</span>
{:else if response.deadline}<br /><span class="small">{t().policies.deadline}: <Time at={response.deadline} /> (<Time at={response.deadline} relative />)</span>{/if}
