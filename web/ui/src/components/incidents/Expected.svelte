<script lang="ts">
  // Marks an incident as expected, or says who has marked it.
  import { path, send } from '../../lib/api';
  import { clock } from '../../lib/clock.svelte';
  import { language, t } from '../../lib/i18n.svelte';
  import { attacks } from '../../lib/incidents';
  import { fleet } from '../../lib/state.svelte';
  import { num, visible } from '../../lib/text';
  import type { Detailed } from '../../lib/types';
  import { who } from '../../lib/who';
  import { detection } from '../../texts/detection';
  import Ask from '../forms/Ask.svelte';
  import Do from '../forms/Do.svelte';
  import Icon from '../common/Icon.svelte';
  import Time from '../common/Time.svelte';
  let { incident, onchange }: { incident: Detailed; onchange: () => void } = $props();
  let open = $state(false);
  let rate = $state<number | null>(null);
  let destination = $state('');
  let duration = $state('');
  let note = $state('');
  const unit = $derived(t().incidents.units[incident.kind] ?? '');
  const remotes = $derived((attacks.includes(incident.kind) ? incident.seen?.sources : incident.seen?.destinations) ?? []);
  async function save(key: string) {
    const body = { rate: rate ?? undefined, destination: destination.trim(), duration: duration.trim(), note };
    await send('POST', path('incidents', incident.id, 'expect'), body, { key });
    onchange();
  }
</script>

{#if incident.expected}
  {@const e = incident.expected}
  {@const text = detection().marked(visible(who(e.by), 40), `${num(e.rate, language.lang)} ${unit}`)}
  <p class="notice" data-expected>
    <Icon name="check" />
    <span
      >{text}{e.destination ? detection().only(e.destination) : ''}{#if e.until}{detection().until} <Time at={e.until} />{/if}</span
    >
  </p>
  {#if e.measuring_until && Date.parse(e.measuring_until) > clock.now}<p class="muted">{detection().provisional}</p>{/if}
{:else if fleet.sees('support') && !incident.owner_now}
  <Do scope="support" onclick={() => (open = true)}><Icon name="check" />{detection().expect}</Do>
{/if}
{#if open}
  <Ask title={detection().expect} word={detection().mark} scope="support" run={save} onclose={() => (open = false)}>
    <p>{detection().effect}</p>
    <div class="field">
      <label for="x-rate">{detection().rate} ({unit})</label>
      <input id="x-rate" type="number" min="1" placeholder={detection().ratePlaceholder} bind:value={rate} />
    </div>
    <div class="field">
      <label for="x-to">{detection().destination}</label>
      <input id="x-to" type="text" list="x-seen" maxlength="64" placeholder={detection().anyDestination} bind:value={destination} />
      <datalist id="x-seen"
        >{#each remotes as r (r.of)}<option value={r.of}>{r.percent} %</option>{/each}</datalist
      >
    </div>
    <div class="field">
      <label for="x-for">{detection().duration}</label>
      <input id="x-for" type="text" maxlength="32" bind:value={duration} />
      <span class="hint">{detection().durationHint(fleet.sees('admin'))}</span>
    </div>
    <div class="field">
      <label for="x-note">{detection().note}</label>
      <input id="x-note" type="text" maxlength="500" bind:value={note} />
    </div>
  </Ask>
{/if}
