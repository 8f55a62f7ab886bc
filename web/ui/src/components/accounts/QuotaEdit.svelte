<script lang="ts">
  // Sets the terms of a traffic quota.
  import { untrack } from 'svelte';
  import { path, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { fleet } from '../../lib/state.svelte';
  import type { QuotaTerms, TrafficQuota } from '../../lib/types';
  import Ask from '../forms/Ask.svelte';
  import { notifyTexts } from '../../texts/notify';
  let { id, quota, ondone, onclose }: { id: string; quota?: TrafficQuota | undefined; ondone: () => void; onclose: () => void } = $props();
  const texts = $derived(t().quota);
  // The quota as it was when the form was opened: a change that somebody has made since must not be overwritten.
  const original = untrack(() => quota);
  const before = original?.terms;
  let gigabytes = $state((before?.bytes ?? 1e12) / 1e9);
  let counts = $state(before?.counts ?? 'both');
  let day = $state(before?.day ?? 1);
  let zone = $state(before?.zone ?? 'UTC');
  let then = $state(before?.then ?? 'bill');
  let megabits = $state((before?.bits_per_second ?? 1e7) / 1e6);
  async function save(key: string) {
    const body: QuotaTerms = { bytes: Math.round(gigabytes * 1e9), counts, day, zone: zone.trim(), then };
    if (then === 'limit') body.bits_per_second = Math.round(megabits * 1e6);
    await send('PUT', path('quotas', id), body, { key, revision: original?.revision ?? 0, exactRevision: true });
    ondone();
  }
</script>

<Ask title={texts.title} word={t().common.save} scope={fleet.blockScope} run={save} {onclose}>
  <div class="field"><label for="q-size">{texts.size}</label><input id="q-size" data-field="bytes" type="number" min="0.001" step="any" required bind:value={gigabytes} /></div>
  <div class="field">
    <label for="q-counts">{texts.whatCounts}</label>
    <select id="q-counts" bind:value={counts}>{#each Object.entries(texts.counts) as [value, text] (value)}<option {value}>{text}</option>{/each}</select>
  </div>
  <div class="field"><label for="q-day">{texts.day}</label><input id="q-day" type="number" min="1" max="31" required bind:value={day} /></div>
  <div class="field"><label for="q-zone">{notifyTexts().zone}</label><input id="q-zone" type="text" maxlength="64" placeholder="Europe/Berlin" bind:value={zone} /></div>
  <div class="field">
    <label for="q-then">{texts.whenUsed}</label>
    <select id="q-then" bind:value={then}>{#each Object.entries(texts.choices) as [value, text] (value)}<option {value}>{text}</option>{/each}</select>
  </div>
  {#if then === 'limit'}
    <div class="field"><label for="q-rate">{t().block.bits[2]}</label><input id="q-rate" data-field="bits_per_second" type="number" min="0.008" step="any" required bind:value={megabits} /></div>
  {/if}
</Ask>
