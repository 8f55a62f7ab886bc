<script lang="ts">
  // The packet test's answer for one connection: the verdict, and on demand what each node on the path says.
  import { t } from '../../lib/i18n.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { portText, visible } from '../../lib/text';
  import type { ExplainedConnection } from '../../lib/types';
  import { explainTexts } from '../../texts/explain';
  import Icon from '../common/Icon.svelte';
  import Name from '../common/Name.svelte';
  import Said from '../common/Said.svelte';
  import Unbroken from '../common/Unbroken.svelte';
  import MatchingBlocks from './MatchingBlocks.svelte';
  let { connection: c }: { connection: ExplainedConnection } = $props();
  const texts = $derived(explainTexts());
  const closed = $derived(c.closed_ports?.map(portText).join(', '));
  const filters = $derived(c.depends_on_sender ?? []);
  const headline = $derived.by(() => {
    if (filters.length) return texts.dependsOnSender;
    if (c.verdict !== 'pass') return '';
    return closed ? texts.exceptClosed : c.except?.length ? texts.exceptFiltered : '';
  });
  const nodes = $derived(c.nodes.filter((n) => c.path?.includes(n.node) ?? true));
  const look = { pass: 'ok', drop: 'blocked', reject: 'blocked', redirect: 'warn', limit: 'warn', unknown: 'warn' } as const;
</script>

{#snippet list(title: string, lines: string[])}
  {#if lines.length}
    <p><strong>{title}</strong></p>
    {#each lines as line, i (i)}<p><Icon name="shield" /> <Said text={line} max={300} /></p>{/each}
  {/if}
{/snippet}

<section class="panel" data-answer={c.verdict}>
  <header>
    <h2><Unbroken text={t().explain.connection(c.src, c.dst)} /></h2>
    <span class="badge {headline ? 'warn' : look[c.verdict]}">{headline || t().verdicts[c.verdict]}</span>
  </header>
  <div class="body stack">
    {@render list(texts.senderFilters, filters)}
    {#if closed}<p><strong>{texts.closed} {closed}</strong></p>{/if}
    {#if c.verdict !== 'pass' || !headline}<p><Said text={c.why} max={300} /></p>{/if}
    {@render list(texts.except, c.except ?? [])}
    <details open={!!c.path && nodes.some((n) => n.holds.length || n.guards?.length)}>
      <summary class="muted">{c.path ? texts.path(c.path.map((id) => fleet.nodeName(id)).join(', ')) : texts.noPath}</summary>
      {#each nodes as n (n.node)}
        <p class="node"><Icon name="nodes" /> <strong><Name text={fleet.nodeName(n.node)} /></strong>: <Said text={n.why} max={300} /></p>
        {#if n.holds.length}<MatchingBlocks blocks={n.holds} noSender={filters.length > 0} />{/if}
        {#each n.guards ?? [] as g, i (i)}<p class="small muted"><Icon name="shield" /> <bdi>{visible(g, 200)}</bdi></p>{/each}
      {/each}
    </details>
  </div>
</section>

<style>
  summary {
    cursor: pointer;
  }
  .node {
    margin-top: 10px;
  }
</style>
