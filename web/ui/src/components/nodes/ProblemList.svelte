<script lang="ts">
  // The fleet's present problems: all, or those with a code, those of a node, or those that are fixed on a page.
  import { t } from '../../lib/i18n.svelte';
  import { describe } from '../../lib/problemCodes';
  import { groupProblems, type NodeProblem } from '../../lib/problems';
  import { fleet } from '../../lib/state.svelte';
  import ProblemLine from './ProblemLine.svelte';
  /** reword adapts the text of a problem to the page. */
  const { code, node, view, reword }: { code?: string; node?: string; view?: string; reword?: (text: string) => string } = $props();
  function selected(p: NodeProblem): boolean {
    if (code) return p.code === code;
    if (node) return p.node === node && !describe(p.code).fleet;
    return !view || describe(p.code).view === view;
  }
  const problems = $derived((fleet.status?.problems ?? []).filter(selected));
  const groups = $derived(groupProblems(reword ? problems.map((p) => ({ ...p, text: reword(p.text) })) : problems));
</script>

{#if groups.length}
  <section class="stack" class:above-page={code} aria-label={t().overview.problems}>
    {#each groups as group (group.code)}<ProblemLine {group} />{/each}
  </section>
{/if}

<style>
  .stack {
    gap: 8px;
  }
  .above-page {
    margin-bottom: 14px;
  }
</style>
