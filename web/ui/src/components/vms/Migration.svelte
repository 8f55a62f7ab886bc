<script lang="ts">
  // The last migration of a VM: from where to where, and how far it is.
  import { t } from '../../lib/i18n.svelte';
  import type { Migration, MigrationPhase } from '../../lib/types';
  import Icon from '../common/Icon.svelte';
  import NodeName from '../nodes/NodeName.svelte';
  import Time from '../common/Time.svelte';
  let { of }: { of: Migration } = $props();
  const way: MigrationPhase[] = ['arming', 'armed', 'live', 'settled'];
  const at = $derived(way.indexOf(of.phase));
</script>

<section class="panel" aria-label={t().migration.title}>
  <header>
    <h2>{t().migration.title}</h2>
    <span>{#if of.from}<NodeName id={of.from} max={30} />{:else}{t().migration.nowhere}{/if} → <NodeName id={of.to} max={30} />{#if of.cold}{' '}<span class="badge">{t().migration.cold}</span>{/if}</span>
  </header>
  <div class="body">
    {#if of.phase === 'aborted'}
      <p class="warn"><Icon name="warn" /> {t().migration.phases.aborted}</p>
    {:else}
      <ol>
        {#each way as p, i (p)}
          <li class:done={i <= at} aria-current={i === at ? 'step' : undefined}><span class="dot">{#if i <= at}<Icon name="check" />{/if}</span>{t().migration.phases[p]}</li>
        {/each}
      </ol>
    {/if}
    <p class="muted small">{t().migration.more[of.phase]} <Time at={of.changed_at} relative /></p>
  </div>
</section>

<style>
  ol { display: flex; flex-wrap: wrap; gap: 6px 26px; margin: 0 0 8px; padding: 0; list-style: none; }
  li { display: flex; gap: 7px; align-items: center; color: var(--muted); }
  li.done { color: inherit; }
  li[aria-current] { font-weight: 600; }
  .dot { display: inline-flex; align-items: center; justify-content: center; width: 18px; height: 18px; border: 1px solid var(--line); border-radius: 50%; }
  .done .dot { border-color: var(--ok); color: var(--ok); }
</style>
