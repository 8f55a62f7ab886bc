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
  const partly = $derived(c.verdict === 'pass' && !!closed);
  const nodes = $derived(c.nodes.filter((n) => c.path?.includes(n.node) ?? true));
  const look = { pass: 'ok', drop: 'blocked', reject: 'blocked', redirect: 'warn', limit: 'warn', unknown: 'warn' } as const;
</script>

<section class="panel" data-answer={c.verdict}>
  <header>
    <h2><Unbroken text={t().explain.connection(c.src, c.dst)} /></h2>
    <span class="badge {partly ? 'warn' : look[c.verdict]}">{partly ? texts.exceptClosed : t().verdicts[c.verdict]}</span>
  </header>
  <div class="body stack">
    {#if closed}<p><strong>{texts.closed} {closed}</strong></p>{/if}
    {#if !partly}<p><Said text={c.why} max={300} /></p>{/if}
    <details open={!!c.path && nodes.some((n) => n.holds.length || n.guards?.length)}>
      <summary class="muted">{c.path ? texts.path(c.path.map((id) => fleet.nodeName(id)).join(', ')) : texts.noPath}</summary>
      {#each nodes as n (n.node)}
        <p class="node"><Icon name="nodes" /> <strong><Name text={fleet.nodeName(n.node)} /></strong>: <Said text={n.why} max={300} /></p>
        {#if n.holds.length}<MatchingBlocks blocks={n.holds} />{/if}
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
