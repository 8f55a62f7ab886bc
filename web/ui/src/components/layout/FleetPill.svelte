<script lang="ts">
  // The state of the fleet in one line: its health, and the node that this page is connected to.
  import { t } from '../../lib/i18n.svelte';
  import { groupProblems } from '../../lib/problems';
  import { fleet } from '../../lib/state.svelte';
  import { span } from '../../lib/time';
  const s = $derived(fleet.status);
  const problems = $derived(groupProblems(s?.problems ?? []));
  const level = $derived.by(() => {
    if (fleet.link === 'lost') return 'bad';
    if (!s) return '';
    if (!s.quorum) return 'bad';
    if (problems.some((p) => p.urgent)) return 'bad';
    if (problems.length || s.counts.alive < fleet.members.length || fleet.members.some((n) => !n.healthy)) return 'warn';
    return 'ok';
  });
  const word = $derived(fleet.link === 'lost' ? t().pill.lost : !s ? t().pill.connecting : !s.quorum ? t().pill.noQuorum : level === 'ok' ? t().pill.ok : t().pill.problems(Math.max(1, problems.length)));
  const name = (id: string) => fleet.nodeName(id);
</script>

{#if s || fleet.link === 'lost'}
  <a class="pill {level}" href="/nodes" title={s ? t().pill.title(span(Math.max(0, s.age_ms), t().time.units)) : ''} data-link={fleet.link} data-quorum={s?.quorum}>
    <span class="dot"></span>
    <span class="word">{word}</span>
    {#if s}
      <span class="more muted">{t().pill.here} <b>{name(s.node)}</b>{#if s.age_ms > 1000}&nbsp;· {t().pill.behind(span(s.age_ms, t().time.units))}{/if}</span>
    {/if}
  </a>
{/if}

<style>
  .pill { display: flex; align-items: center; gap: 8px; min-height: 32px; padding: 4px 10px; border-radius: 16px; background: var(--raised); border: 1px solid var(--line); color: var(--text); white-space: nowrap; overflow: hidden; font-size: .93rem; }
  .pill:hover { text-decoration: none; background: var(--hover); }
  .dot { width: 9px; height: 9px; border-radius: 50%; background: var(--lost); flex: none; }
  .ok .dot { background: var(--ok); }
  .warn .dot { background: var(--warn); }
  .bad .dot { background: var(--bad); }
  .bad { border-color: var(--bad); }
  .word { font-weight: 600; }
  .more { overflow: hidden; text-overflow: ellipsis; }
  .more b { color: var(--text); font-weight: 600; }
  @media (max-width: 1180px) { .more { display: none; } }
  @media (max-width: 640px) { .word { position: absolute; width: 1px; height: 1px; overflow: hidden; clip-path: inset(50%); } .pill { padding: 4px 11px; min-height: 38px; border-radius: 19px; } }
</style>
