<script lang="ts">
  // A button and its dialog for the values from which on traffic is an incident, of the fleet, an account or a VM.
  import { get } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { later } from '../../lib/later';
  import { ui } from '../../lib/ui.svelte';
  import Later from '../common/Later.svelte';
  let { id, query = {} }: { /** As PUT /v1/ceilings takes it. */ id: string; query?: Record<string, string> } = $props();
  let shown = $state.raw<{ stored: unknown; sudden: unknown } | null>(null);
  async function open() {
    try {
      const [stored, sudden] = await Promise.all([get('/v1/ceilings', query), get('/v1/ceilings', { ...query, sudden: 'true' })]);
      shown = { stored, sudden };
    } catch (e) {
      ui.fail(e);
    }
  }
</script>

<button type="button" class="btn" onclick={() => void open()}>{t().incidents.thresholds}</button>
{#if shown}<Later load={later.thresholds} {id} {...shown} onclose={() => (shown = null)} />{/if}
