<script lang="ts">
  // Says why an answer that acts has no block now: the customer's deadline is still to come, or the customer has a trial.
  import { t } from '../../lib/i18n.svelte';
  import type { Answer } from '../../lib/policies';
  import Time from '../common/Time.svelte';
  let { answer }: { answer: Answer } = $props();
</script>

{#if answer.on_trial}<br /><span class="small">{t().policies.onTrial}</span>
{:else if answer.deadline}<br /><span class="small">{t().policies.deadline}: <Time at={answer.deadline} /> (<Time at={answer.deadline} relative />)</span>{/if}
