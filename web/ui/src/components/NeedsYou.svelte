<script lang="ts">
  // What waits for a person, each with its button; or one sentence if nothing does.
  import { alarm } from '../lib/alarm.svelte';
  import { get } from '../lib/api';
  import { language, t } from '../lib/i18n.svelte';
  import { answerTo, checkText, kindName, quotas, whom } from '../lib/incidents';
  import { Live } from '../lib/live.svelte';
  import { href } from '../lib/router.svelte';
  import { fleet } from '../lib/state.svelte';
  import { visible } from '../lib/text';
  import { toTheMinute } from '../lib/time';
  import type { ListedAnswer, Successors } from '../lib/types';
  import { ui } from '../lib/ui.svelte';
  import Do from './Do.svelte';
  import Icon from './Icon.svelte';
  import Name from './Name.svelte';
  import Need from './Need.svelte';
  import Proposals from './policy/Proposals.svelte';
  import Problem from './Problem.svelte';
  import Successor from './Successor.svelte';
  import Time from './Time.svelte';
  import UpgradeNote from './UpgradeNote.svelte';
  import Wrong from './Wrong.svelte';
  const maxLines = 6;
  const questions = new Live(async (signal) => {
    const [successors, answers] = await Promise.all([
      get<Successors>('/v1/successors', undefined, { signal }),
      get<{ items: ListedAnswer[] }>('/v1/answers', { state: 'proposed' }, { signal }),
    ]);
    return { successors: successors.items.filter((s) => s.state === 'asked'), proposed: new Set(answers.items.map((a) => a.incident)) };
  }, { since: () => fleet.rev.objects });
  const successors = $derived(questions.value?.successors ?? []);
  const incidents = $derived(alarm.open.filter((i) => !questions.value?.proposed.has(i.id)).toSorted((a, b) => +a.blocked - +b.blocked));
  // A reinstalled VM has a line of its own.
  const problems = $derived((fleet.status?.problems ?? []).filter((p) => p.code !== 'vm_successor' || !successors.length));
  const unconfirmed = $derived(fleet.due.filter((d) => d.what === 'unconfirmed').slice(0, maxLines));
  const waiting = $derived(problems.length + alarm.open.length + successors.length + unconfirmed.length + (questions.value?.proposed.size ?? 0));
  const current = $derived(fleet.link !== 'lost' && !!fleet.status?.quorum && !!questions.value && alarm.loaded);
  const lastEnd = $derived([...alarm.recent.values()].flatMap((i) => (i.ended && !quotas.includes(i.kind) ? [i.ended] : [])).sort().at(-1));
</script>

<section class="stack" aria-label={t().nav.overview} data-needs={waiting}>
  {#if questions.error && fleet.link !== 'lost'}<Problem error={questions.error} again={() => questions.soon()} />{/if}
  {#if current && !waiting && !fleet.status?.upgrade}
    <p class="notice ok quiet">
      <Icon name="check" />
      <span class="grow"><strong>{t().needs.quiet}</strong> {lastEnd ? t().needs.lastIncident(toTheMinute(lastEnd, language.lang)) : ''}</span>
      <a href="/timeline">{t().needs.past}</a>
    </p>
  {/if}
  <Proposals />
  {#each incidents.slice(0, maxLines) as i (i.id)}
    <Need icon="siren" look={i.blocked ? '' : 'bad'} kind="incident">
      <a href={href('incidents', i.id)}><strong>{kindName(i.kind)}: <Name text={whom(i).name} max={40} /></strong></a>
      <Time at={i.began} relative />{#if i.case}{' '}· <bdi>{checkText(i)}</bdi>{/if}{#if i.blocked}{' '}· {t().needs.stopped}{/if}
      {#snippet buttons()}
        {#if !i.blocked && !i.network && !i.case}
          <Do look="main" label={`${t().block.open} ${visible(whom(i).name, 40)}: ${kindName(i.kind)}`} onclick={() => ui.openBlock(whom(i).target, whom(i).name, answerTo(i))}>
            <Icon name="ban" />{t().needs.stop}
          </Do>
        {:else}<a class="btn" href={href('incidents', i.id)}>{t().needs.look}</a>{/if}
      {/snippet}
    </Need>
  {/each}
  {#if incidents.length > maxLines}<a href="/incidents?state=open">{t().needs.more(incidents.length - maxLines)}</a>{/if}
  {#each unconfirmed as d (d.block.id)}
    <Need icon="clock" kind="unconfirmed">
      <strong>{t().block.doneTitle(d.block.id)}</strong> {t().due.unconfirmed}: <Time at={d.at} relative />
      {#snippet buttons()}<a class="btn" href={href('blacklist', d.block.id)}>{t().needs.look}</a>{/snippet}
    </Need>
  {/each}
  {#each problems.slice(0, maxLines) as p, i (p.node + p.code + i)}
    <Need icon="warn" look={p.severity === 'critical' ? 'bad' : 'warn'} kind="problem">
      <strong><Name text={p.node} /></strong> <Wrong {p} /> <code class="muted small">{p.code}</code>
      {#snippet buttons()}<a class="btn" href={['reports_waiting', 'report_urgent'].includes(p.code) && fleet.sees('operator') ? '/reports?result=waiting' : href('nodes', p.node)}>{t().needs.look}</a>{/snippet}
    </Need>
  {/each}
  {#if problems.length > maxLines}<a href="/nodes">{t().needs.more(problems.length - maxLines)}</a>{/if}
  {#each successors.slice(0, maxLines) as s (s.gone)}<Successor of={s} ondone={() => questions.soon()} />{/each}
  {#if successors.length > maxLines}<p class="muted">{t().needs.more(successors.length - maxLines)}</p>{/if}
  <UpgradeNote />
</section>

<style>
  .stack { gap: 8px; }
  .quiet { font-size: 1.08rem; flex-wrap: wrap; }
  .quiet a { font-size: 1rem; }
  .stack :global(.notice a:not(.btn)) { color: inherit; text-decoration: underline; }
</style>
