<script lang="ts">
  // The blocks that will start or end, on a time line and as a list.
  import { clock } from '../../lib/clock.svelte';
  import { dueKey, dueName } from '../../lib/due';
  import { language, t } from '../../lib/i18n.svelte';
  import { Paged } from '../../lib/paged.svelte';
  import { watchRenewals } from '../../lib/renewals';
  import { effectOf, wordsFor } from '../../lib/restriction';
  import { href } from '../../lib/router.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { local, withWeekday } from '../../lib/time';
  import { visible } from '../../lib/text';
  import type { Block, Due, Exemption } from '../../lib/types';
  import { who } from '../../lib/who';
  import ChangeDialog from '../../features/exemptions/ChangeDialog.svelte';
  import BlockEdit from './BlockEdit.svelte';
  import Do from '../forms/Do.svelte';
  import Empty from '../tables/Empty.svelte';
  import Lift from '../unblock/Lift.svelte';
  import Loading from '../common/Loading.svelte';
  import More from '../tables/More.svelte';
  import Problem from '../common/Problem.svelte';
  import TargetName from './TargetName.svelte';
  import Time from '../common/Time.svelte';
  const renews = watchRenewals();
  const list = new Paged<Due>('/v1/schedule', 200, () => fleet.rev.blocks + fleet.rev.objects, dueKey);
  void list.load({ ban: false });
  const whatOf = (d: Due) => t().due[renews(d.block) ? 'renewed' : d.what];
  const words = (d: Due) => `${whatOf(d)}: ${visible(dueName(d), 40)} · ${local(d.at, language.lang)}`;
  let editing = $state.raw<Block | null>(null);
  let changing = $state.raw<Exemption | null>(null);
  const hours = [1, 6, 24, 168, 720];
  let span = $state(0); // 0: chosen automatically for the next entries
  const reach = $derived.by(() => {
    if (span) return span;
    const far = list.items[Math.min(list.items.length, 12) - 1];
    const need = far ? (Date.parse(far.at) - clock.now) / 3_600_000 : 1;
    return hours.find((h) => h >= need) ?? 720;
  });
  const points = $derived(list.items.map((d) => ({ d, x: (Date.parse(d.at) - clock.now) / (reach * 3_600_000) })).filter((p) => p.x >= 0 && p.x <= 1));
  // Points close to each other are put above one another.
  const laid = $derived.by(() => {
    const lanes: number[] = [];
    return points.map((p) => {
      let lane = lanes.findIndex((x) => p.x - x > 0.012);
      if (lane < 0) lane = lanes.length < 6 ? lanes.length : 5;
      lanes[lane] = p.x;
      return { ...p, lane };
    });
  });
  const ticks = $derived(Array.from({ length: 5 }, (_, i) => ({ x: i / 4, at: clock.now + (i / 4) * reach * 3_600_000 })));
  const tick = $derived(new Intl.DateTimeFormat(language.lang, reach > 24 ? { hourCycle: 'h23', month: 'short', day: 'numeric', hour: '2-digit', minute: '2-digit' } : { hourCycle: 'h23', hour: '2-digit', minute: '2-digit' }));
</script>

{#if list.error}<Problem error={list.error} again={() => void list.load({ ban: false })} />{/if}
{#if !list.loaded}<Loading />
{:else if !list.items.length && !list.error}
  <section class="panel"><Empty icon="clock" title={t().due.empty}>{t().due.emptyMore}</Empty></section>
{:else if list.items.length}
  <section class="panel">
    <header>
      <h2>{t().due.line}</h2>
      <div class="seg small" role="group" aria-label={t().due.range}>{#each hours as h, i (h)}<label><input type="radio" name="reach" checked={reach === h} onchange={() => (span = h)} /><span>{t().due.ranges[i]}</span></label>{/each}</div>
    </header>
    <svg class="line" viewBox="0 0 1000 120" role="group" aria-label={t().due.lineLabel(points.length)}>
      <line x1="20" x2="980" y1="92" y2="92" class="axis" />
      {#each ticks as k, i (i)}<line x1={20 + k.x * 960} x2={20 + k.x * 960} y1="88" y2="96" class="axis" /><text class:odd={i % 2} x={20 + k.x * 960} y="114" text-anchor={k.x === 0 ? 'start' : k.x === 1 ? 'end' : 'middle'}>{k.x === 0 ? t().time.now : tick.format(k.at)}</text>{/each}
      {#each laid as p, i (i)}<line x1={20 + p.x * 960} x2={20 + p.x * 960} y1={80 - p.lane * 14} y2="92" class="stem" />{/each}
      {#each laid as p (dueKey(p.d))}
        <a href={href('blacklist', p.d.block.id)} aria-label="{words(p.d)}"><circle cx={20 + p.x * 960} cy={80 - p.lane * 14} r="6" class={p.d.what}><title>{words(p.d)}</title></circle></a>
      {/each}
    </svg>
  </section>
  <section class="panel scroll">
    <table class="cards">
      <thead><tr><th>{t().due.at}</th><th>{t().due.whatHead}</th><th>{t().blocks.target}</th><th>{t().blocks.kind}</th><th>{t().blocks.until}</th><th>{t().blocks.reason}</th><th>{t().blocks.actor}</th><th><span class="sr">{t().common.actions}</span></th></tr></thead>
      <tbody>
        {#each list.items as d (dueKey(d))}
          <tr><td data-label={t().due.at}><span>{withWeekday(d.at, language.lang)}<br /><span class="small muted"><Time at={d.at} relative /></span></span></td><td data-label={t().due.whatHead}><span class="badge {d.what === 'start' ? 'pending' : d.what === 'end' ? '' : 'warn'}">{whatOf(d)}</span></td>
            <td data-label={t().blocks.target} class="target"><span><TargetName target={d.only ?? d.block.target} name={d.only ? d.only_name : d.block.vm_name} /> <a class="small muted" href={href('blacklist', d.block.id)}>{d.block.id}</a></span></td>
            <td data-label={t().blocks.kind}>{effectOf(d.block)}</td>
            <td data-label={t().blocks.until}>{renews(d.block) ? t().due.whileOpen : d.block.ends_at ? withWeekday(d.block.ends_at, language.lang) : wordsFor(d.block).noEnd}</td>
            <td data-label={t().blocks.reason}>{t().reasons[d.block.reason] ?? visible(d.block.reason, 24)}</td><td data-label={t().blocks.actor} class="nowrap"><bdi>{who(d.block.actor)}</bdi></td>
            <td class="actions">
              {#if d.exemption}
                <Do look="small" label={`${t().blocks.times} ${visible(dueName(d), 60)}`} onclick={() => (changing = d.exemption ?? null)}>{t().blocks.times}</Do>
              {:else if !d.only}
                <Do look="small" scope={fleet.liftScope(d.block.reason)} label={`${t().blocks.times} ${d.block.id}`} onclick={() => (editing = d.block)}>{t().blocks.times}</Do>
              {/if}
              {#if !d.only || !d.block.target.all_vms}
                <Lift id={d.block.id} shape={d.block.shape} reason={d.block.reason} target={d.block.target} by_support={d.block.by_support} state={d.block.state} subject={d.only?.vm ?? d.only?.prefix ?? ''} small />
              {/if}
            </td></tr>
        {/each}
      </tbody>
    </table>
    <More {list} />
  </section>
{/if}
{#if editing}<BlockEdit block={editing} ondone={() => list.soon()} onclose={() => (editing = null)} />{/if}
{#if changing}<ChangeDialog exemption={changing} onclose={() => (changing = null)} />{/if}

<style>
  .target { min-width: 170px; }
  .actions :global(.btn) { vertical-align: middle; }
  .line { display: block; width: 100%; min-height: 90px; padding: 4px 8px; }
  .axis { stroke: var(--line-strong); stroke-width: 1.500; }
  .stem { stroke: var(--line); }
  text { fill: var(--muted); font-size: 12px; }
  circle { fill: var(--accent); stroke: var(--surface); stroke-width: 2; }
  circle.start { fill: var(--pending); } circle.unconfirmed { fill: var(--warn); }
  @media (max-width: 640px) { text { font-size: 32px; transform: translateY(10px); } text.odd { display: none; } circle { r: 12px; } .line { overflow: visible; margin-bottom: 8px; } }
</style>
