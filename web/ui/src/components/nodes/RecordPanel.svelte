<script lang="ts">
  // Whether the nodes reach their database, and how many rows wait for it. Without a database, nothing is shown.
  import { get } from '../../lib/api';
  import { language, t } from '../../lib/i18n.svelte';
  import { Live } from '../../lib/live.svelte';
  import { href } from '../../lib/router.svelte';
  import { num, visible } from '../../lib/text';
  import { span } from '../../lib/time';
  import type { SilentNode } from '../../lib/types';
  import Icon from '../common/Icon.svelte';
  import Name from '../common/Name.svelte';
  interface State { node: string; database: string; error?: string; written: number; waiting: number; lag: number; lost: number }
  const live = new Live((signal) => get<{ nodes: State[]; silent: SilentNode[] }>('/v1/record', undefined, { signal }), { since: () => 0, everyMs: 10_000 });
  // Nodes with a problem come first.
  const nodes = $derived((live.value?.nodes ?? []).filter((n) => n.database).sort((a, b) => Number(!!b.error) - Number(!!a.error) || b.lost - a.lost || a.node.localeCompare(b.node)));
  const silent = $derived(live.value?.silent ?? []);
  const maxRows = 50;
  const count = (n: number) => num(n, language.lang);
</script>

{#if nodes.length}
  <section class="panel" data-record={nodes.filter((n) => n.error).length}>
    <header><h2>{t().record.title}</h2></header>
    <div class="scroll"><table class="cards">
      <thead><tr><th>{t().nodes.node}</th><th>{t().record.database}</th><th>{t().nodes.state}</th><th class="right">{t().record.written}</th><th class="right">{t().record.waiting}</th><th class="right">{t().record.lost}</th></tr></thead>
      <tbody>{#each nodes.slice(0, maxRows) as n (n.node)}
        <tr>
          <td data-label={t().nodes.node}><a href={href('nodes', n.node)}><Name text={n.node} max={40} /></a></td>
          <td data-label={t().record.database} class="mono"><Name text={n.database} max={60} /></td>
          <td data-label={t().nodes.state}><span>{#if n.error}<span class="badge bad"><Icon name="warn" />{t().record.away}</span> <span class="small muted"><Name text={n.error} max={160} /></span>{:else}<span class="badge ok"><Icon name="check" />{t().record.writes}</span>{/if}</span></td>
          <td data-label={t().record.written} class="right num">{count(n.written)}</td>
          <td data-label={t().record.waiting} class="right num"><span>{count(n.waiting)}{#if n.waiting}{' '}<span class="small muted">{span(Math.max(1, Math.round(n.lag)) * 1000, t().time.units)}</span>{/if}</span></td>
          <td data-label={t().record.lost} class="right num"><span class={n.lost ? 'bad' : ''}>{count(n.lost)}</span></td>
        </tr>
      {/each}</tbody>
    </table></div>
    {#if nodes.length > maxRows}<p class="small muted body">{t().common.shown(String(maxRows), count(nodes.length))}</p>{/if}
    {#if silent.length}<p class="small warn body">{t().drops.silent(silent.map((s) => visible(s.node, 40)).join(', '))}</p>{/if}
  </section>
{/if}
