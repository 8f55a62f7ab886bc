<script lang="ts">
  // A button and its dialog for the values from which on traffic is an incident, of the fleet, an account or a VM.
  import { accountTitle } from '../../lib/accountNames.svelte';
  import { get, path } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { later } from '../../lib/later';
  import type { VM } from '../../lib/types';
  import { ui } from '../../lib/ui.svelte';
  import Later from '../common/Later.svelte';
  let { id, query = {} }: { /** As PUT /v1/ceilings takes it. */ id: string; query?: Record<string, string> } = $props();
  let shown = $state.raw<{ stored: unknown; own: unknown; sudden: unknown; whom: string } | null>(null);
  async function open() {
    try {
      const [stored, own, sudden, vm] = await Promise.all([
        get('/v1/ceilings', query), get('/v1/ceilings', { ...query, own: 'true' }), get('/v1/ceilings', { ...query, sudden: 'true' }),
        query.vm ? get<VM>(path('vms', query.vm)) : null,
      ]);
      shown = { stored, own, sudden, whom: vm ? vm.name || vm.id : query.account ? accountTitle(query.account) : '' };
    } catch (e) {
      ui.fail(e);
    }
  }
</script>

<button type="button" class="btn" onclick={() => void open()}>{t().incidents.thresholds}</button>
{#if shown}<Later load={later.thresholds} {id} {...shown} onclose={() => (shown = null)} />{/if}
