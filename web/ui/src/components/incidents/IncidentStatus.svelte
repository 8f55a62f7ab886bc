<script lang="ts">
  // Says what happens to the traffic of an open incident that no block stops: what a gate drops of it, or that the customer has a trial.
  import { amountOf, type Incident } from '../../lib/incidents';
  import { incidentState } from '../../texts/incidentState';
  let { incident: i }: { incident: Incident } = $props();
  const e = $derived(i.gate_effect);
  const texts = $derived(incidentState());
</script>

{#if i.ended || i.blocked}
  <!-- The blocks say it all. -->
{:else if i.gated}
  <p class="small" data-gated={e?.state ?? 'unknown'}>
    {e ? texts.gate[e.state](amountOf(i.kind, e.passed), amountOf(i.kind, e.dropped)) : texts.gateUnknown}
  </p>
{:else if i.on_trial}
  <p class="small" data-on-trial>{texts.onTrial}</p>
{/if}
