<script lang="ts">
  // What waits for a person, each with its button; or one sentence if nothing does.
  import { alarm } from '../../lib/alarm.svelte';
  import { get } from '../../lib/api';
  import { language, t } from '../../lib/i18n.svelte';
  import { quotas } from '../../lib/incidents';
  import { later } from '../../lib/later';
  import { Live } from '../../lib/live.svelte';
  import { linesOf, markOf, type Line } from '../../lib/needs';
  import { fleet } from '../../lib/state.svelte';
  import { toTheMinute } from '../../lib/time';
  import type { FixedList, SeenList, Successors } from '../../lib/types';
  import Icon from '../common/Icon.svelte';
  import Later from '../common/Later.svelte';
  import NeedLine from './NeedLine.svelte';
  import Proposal from '../policy/Proposal.svelte';
  import Problem from '../common/Problem.svelte';
  import Related from './Related.svelte';
  import UpgradeNote from '../nodes/UpgradeNote.svelte';
  let maxLines = $state(8);
  const questions = new Live(async (signal) => {
    const [successors, claims, marks] = await Promise.all([
      fleet.isSupport ? null : get<Successors>('/v1/successors', undefined, { signal }),
      get<FixedList>('/v1/fixed', undefined, { signal }),
      get<SeenList>('/v1/seen', undefined, { signal }),
    ]);
    return {
      claims: claims.items, marks: marks.items,
      successors: successors?.items.filter((s) => s.state === 'asked') ?? [],
    };
  }, { since: () => fleet.rev.objects + fleet.rev.blocks, gapMs: 2_000, everyMs: 60_000 });
  const successors = $derived(questions.value?.successors ?? []);
  // A reinstalled VM has a line of its own.
  const problems = $derived((fleet.status?.problems ?? []).filter((p) => p.code !== 'vm_successor' || !successors.length));
  const lines = $derived(linesOf({ problems, incidents: alarm.open, proposals: alarm.proposals, claims: questions.value?.claims ?? [], due: fleet.due }));
  const marks = $derived(questions.value?.marks ?? []);
  const unseen = $derived(lines.filter((l) => !markOf(l, marks)));
  const seen = $derived(lines.filter((l) => markOf(l, marks)));
  const calm = $derived(!lines.length && !alarm.open.length);
  const waiting = $derived(successors.length + unseen.length);
  const current = $derived(fleet.link !== 'lost' && !!fleet.status?.quorum && !!questions.value && alarm.loaded);
  const lastEnd = $derived([...alarm.recent.values()].flatMap((i) => (i.ended && !quotas.includes(i.kind) ? [i.ended] : [])).sort().at(-1));
</script>

{#snippet list(some: Line[])}
  {#each some.slice(0, maxLines) as line (line.key)}
    {#if line.kind === 'proposal'}<Proposal response={line.response}><Related to={line.related} /></Proposal>
    {:else}<NeedLine {line} mark={markOf(line, marks)} onchange={() => questions.soon()} />{/if}
  {/each}
  {#if some.length > maxLines}<button type="button" class="btn quiet" onclick={() => (maxLines += 50)}>{t().needs.more(some.length - maxLines)}</button>{/if}
{/snippet}

<section class="stack" aria-label={t().nav.overview} data-needs={waiting}>
  {#if questions.error && fleet.link !== 'lost'}<Problem error={questions.error} again={() => questions.soon()} />{/if}
  {#if current && !waiting && !fleet.status?.upgrade}
    <p class="notice quiet">
      <span class="ok"><Icon name="check" /></span>
      <span class="grow"><strong>{calm ? t().needs.quiet : t().needs.nothingNew}</strong> {calm && lastEnd ? t().needs.lastIncident(toTheMinute(lastEnd, language.lang)) : ''}</span>
      <a href="/timeline">{t().needs.past}</a>
    </p>
  {/if}
  {#if questions.value || questions.error}{@render list(unseen)}{/if}
  {#each successors.slice(0, maxLines) as s (s.gone)}
    <Later load={later.successor} of={s} ondone={() => questions.soon()} />
  {/each}
  {#if successors.length > maxLines}<p class="muted">{t().needs.more(successors.length - maxLines)}</p>{/if}
  <UpgradeNote />
  {#if seen.length}
    <details data-seen={seen.length}><summary class="muted">{t().needs.seen(seen.length)}</summary><div class="stack">{@render list(seen)}</div></details>
  {/if}
</section>

<style>
  .stack { gap: 8px; }
  .quiet { font-size: 1.08rem; flex-wrap: wrap; }
  .quiet a { font-size: 1rem; }
  .stack :global(.notice a:not(.btn)) { color: inherit; text-decoration: underline; text-decoration-color: var(--line-strong); text-underline-offset: 3px; }
  summary { cursor: pointer; }
  details > .stack { margin-top: 8px; }
</style>
