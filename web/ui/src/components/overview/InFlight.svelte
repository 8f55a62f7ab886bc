<script lang="ts">
  // Changes of blocks that some kernels do not have yet. The list is updated once a second, so that people can read it.
  import { t } from '../../lib/i18n.svelte';
  import { markOf, wordsFor } from '../../lib/restriction';
  import { href } from '../../lib/router.svelte';
  import { Gradual } from '../../lib/gradual.svelte';
  import { fleet } from '../../lib/state.svelte';
  import Icon from '../common/Icon.svelte';
  import TargetName from '../blocks/TargetName.svelte';
  const flights = new Gradual(() => fleet.inFlight, (f) => f.block.id, { pace: 1_000, first: 4 });
  const live = $derived(fleet.members);
</script>

{#if flights.rows.length}
  <section class="panel flights" aria-label={t().flight.title}>
    {#each flights.rows as f (f.block.id)}
      {@const missing = fleet.missing(f.block)}
      <div class="flight">
        <span class="badge {f.block.state === 'active' ? markOf(f.block).look : 'ok'}">{wordsFor(f.block)[f.block.state === 'active' ? 'name' : 'lifting']}</span>
        <TargetName target={f.block.target} name={f.block.vm_name} label={f.block.target_label} />
        <a class="muted small" href={href('blacklist', f.block.id)}>{f.block.id}</a>
        <span class="grow"></span>
        {#if missing.length === 0}<span class="ok"><Icon name="check" /> {t().flight.all(live.length)}</span>
        {:else}<span class="warn">{t().flight.waiting(live.length - missing.length, live.length)}</span> <span class="small muted">{missing.slice(0, 4).map((n) => n.name || n.id).join(', ')}</span>{/if}
      </div>
    {/each}
  </section>
{/if}

<style>
  .flight { display: flex; flex-wrap: wrap; gap: 10px; align-items: center; padding: 8px 14px; border-bottom: 1px solid var(--line); }
  .flight:last-child { border-bottom: 0; }
</style>
