<script lang="ts">
  // A button and its dialog for the values from which on traffic is an incident, of the fleet, an account or a VM.
  import { get, path, send } from '../lib/api';
  import { t } from '../lib/i18n.svelte';
  import { kindName } from '../lib/incidents';
  import { fleet } from '../lib/state.svelte';
  import { ui } from '../lib/ui.svelte';
  import Ask from './Ask.svelte';
  let { id, query = {} }: { /** As PUT /v1/ceilings takes it. */ id: string; query?: Record<string, string> } = $props();
  let stored = $state.raw<Record<string, number> | null>(null);
  let values = $state<Record<string, number>>({});
  async function open() {
    try {
      stored = await get<Record<string, number>>('/v1/ceilings', query);
      values = { ...stored };
    } catch (e) {
      ui.fail(e);
    }
  }
  // Only what was changed is sent, so that all other kinds go on following the more general thresholds.
  async function save(key: string) {
    const changed = Object.entries(values).filter(([kind, value]) => value !== stored?.[kind]);
    if (changed.length) await send('PUT', path('ceilings', id), Object.fromEntries(changed), { key });
  }
</script>

<button type="button" class="btn" onclick={() => void open()}>{t().incidents.thresholds}</button>
{#if stored}
  <Ask title={t().incidents.thresholds} word={t().common.save} run={save} onclose={() => (stored = null)}>
    <p class="muted">{t().incidents.thresholdsMore}</p>
    {#each Object.keys(t().incidents.kinds).filter((kind) => kind in values) as kind (kind)}
      <label class="one">
        <span>{kindName(kind)} <span class="small muted">{t().incidents.units[kind]}</span></span>
        <input type="number" name={kind} min="0" step="any" required disabled={!fleet.sees('admin')} bind:value={values[kind]} />
      </label>
    {/each}
  </Ask>
{/if}

<style>
  .one { display: grid; grid-template-columns: minmax(0, 1fr) 130px; gap: 10px; align-items: center; }
</style>
