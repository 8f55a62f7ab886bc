<script lang="ts">
  // A picture of which entry host leads to which replica of an app.
  import Icon from '../../components/common/Icon.svelte';
  import Name from '../../components/common/Name.svelte';
  import { own } from '../../lib/i18n.svelte';
  import type { AppStatus, Placement } from '../../lib/types';
  import { en } from './en';
  import State from './State.svelte';
  let { app }: { app: AppStatus } = $props();
  const texts = $derived(own(en));
  const entryHosts = $derived(app.places.filter((p) => p.role === 'front'));
  const appHosts = $derived(app.places.filter((p) => p.role === 'back'));
  const runs = (p: Placement) => p.state === 'running';
  /** The middle of the i-th of n boxes, which share the height. */
  const middle = (i: number, n: number) => ((i + 0.5) / n) * 100;
</script>

{#snippet column(title: string, placements: Placement[])}
  <ul aria-label={title}>
    {#each placements as p (p.id)}
      <li class:runs={runs(p)} title={p.reason}><strong><Name text={p.host_name || p.host} max={24} /></strong><span class="small">{#if p.version && p.version !== app.version}{texts.old}{:else}<State state={p.state} />{/if}</span></li>
    {/each}
  </ul>
{/snippet}

<div class="ways">
  <p class="visitors small"><Icon name={app.worker ? 'globe' : 'user'} />{app.worker ? texts.network : texts.visitors}</p>
  <svg viewBox="0 0 100 100" preserveAspectRatio="none" aria-hidden="true">
    {#each entryHosts as f, i (f.id)}<line x1="0" y1="50" x2="100" y2={middle(i, entryHosts.length)} class:runs={runs(f)} />{/each}
  </svg>
  {@render column(texts.entryHosts, entryHosts)}
  <svg viewBox="0 0 100 100" preserveAspectRatio="none" aria-hidden="true">
    {#each entryHosts as f, i (f.id)}{#each appHosts as b, k (b.id)}<line x1="0" y1={middle(i, entryHosts.length)} x2="100" y2={middle(k, appHosts.length)} class:runs={runs(f) && runs(b)} />{/each}{/each}
  </svg>
  {@render column(texts.appHosts, appHosts)}
</div>

<style>
  .ways { display: grid; grid-template-columns: auto minmax(16px, 60px) minmax(0, 200px) minmax(28px, 120px) minmax(0, 200px); align-items: stretch; }
  .visitors { align-self: center; display: flex; flex-direction: column; align-items: center; }
  ul { display: flex; flex-direction: column; justify-content: space-around; }
  li { height: 54px; margin: 5px 0; padding: 5px 10px; display: flex; flex-direction: column; justify-content: center; border: 1px dashed var(--line-strong); border-radius: 6px; overflow: hidden; white-space: nowrap; }
  li.runs { border: 1px solid var(--ok); }
  svg { width: 100%; height: 100%; min-height: 64px; }
  line { stroke: var(--line-strong); stroke-width: 1.5; stroke-dasharray: 4 4; vector-effect: non-scaling-stroke; }
  line.runs { stroke: var(--ok); stroke-dasharray: none; }
  @media (max-width: 640px) {
    .ways { grid-template-columns: auto 12px minmax(0, 1fr) 28px minmax(0, 1fr); }
    li { padding: 5px 6px; }
  }
</style>
