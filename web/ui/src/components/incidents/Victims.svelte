<script lang="ts">
  // The VMs that an attack on a network has hit, and which of them have a gate.
  import { get } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { kindName, type IncidentDetails } from '../../lib/incidents';
  import { Live } from '../../lib/live.svelte';
  import { href } from '../../lib/router.svelte';
  import { sentence } from '../../lib/said';
  import { fleet } from '../../lib/state.svelte';
  import { visible } from '../../lib/text';
  import type { PolicyResponses } from '../../lib/types';
  import { network } from '../../texts/network';
  import Icon from '../common/Icon.svelte';
  import Name from '../common/Name.svelte';
  let { incident: i }: { incident: IncidentDetails } = $props();
  const page = 60;
  let shown = $state(page);
  const all = $derived(i.victims ?? []);
  // Those without a gate need attention, so they come first.
  const sorted = $derived([...all].sort((a, b) => Number(!!a.gated) - Number(!!b.gated)));
  const gated = $derived(all.filter((v) => v.gated).length);
  const dropped = $derived(Math.round(100 * (1 - (i.course?.passed?.at(-1) ?? Infinity) / (i.course?.values.at(-1) || 1))));
  const acting = new Live((signal) => get<PolicyResponses>('/v1/answers', { state: 'acting' }, { signal }), {
    since: () => fleet.rev.objects,
  });
  const why = $derived(acting.value?.items.find((a) => a.incident === i.id)?.why);
</script>

<section class="panel" data-victims={all.length} data-victims-gated={gated}>
  <header><h2>{network().title}</h2></header>
  <div class="body stack">
    <p>
      <strong>{network().floodOn(kindName(i.flood ?? ''), all.length)}.</strong>
      {#if gated || !i.ended}{network().gates(gated, all.length)}.{/if}
      {#if gated && !i.ended}{network().dropped(Math.max(0, dropped))}{/if}
    </p>
    {#if why}<p class="small warn"><bdi>{sentence(visible(why, 600))}</bdi></p>{/if}
    <ul>
      {#each sorted.slice(0, shown) as v (v.vm)}
        <li>
          {#if v.name}<a href={href('vms', v.vm)}><Name text={v.name} max={40} /></a>
          {:else}<span class="muted"><Name text={v.vm} max={40} /> ({network().gone})</span>{/if}
          {#if v.gated}<span class="badge accent"><Icon name="shield" />{network().gated}</span>{/if}
        </li>
      {/each}
    </ul>
    {#if all.length > shown}
      <div><button type="button" class="btn small" onclick={() => (shown += 5 * page)}>{t().common.more}</button></div>
    {/if}
  </div>
</section>

<style>
  ul {
    display: grid;
    grid-template-columns: repeat(auto-fill, minmax(min(100%, 220px), 1fr));
    gap: 6px 16px;
  }
  li {
    display: flex;
    align-items: center;
    gap: 8px;
    min-width: 0;
  }
</style>
