<script lang="ts">
  // Measured values as lines over time, with incidents and blocks as bars below them. The legend has the values under the cursor or the
  // finger, or else the last ones. For keyboards and screen readers, an invisible slider moves the cursor. If stretch is set, users choose
  // the time range by dragging and pinching.
  import { untrack } from 'svelte';
  import uPlot from 'uplot';
  import 'uplot/dist/uPlot.min.css';
  import { language, look, t } from '../../lib/i18n.svelte';
  import { textsAt, type Lane } from '../../lib/lanes';
  import { pinchable } from '../../lib/pinch';
  import type { Stretch } from '../../lib/stretch.svelte';
  import { si, visible } from '../../lib/text';
  import { shortDay } from '../../lib/days';
  import { axisTimes, local } from '../../lib/time';
  import Lanes from './Lanes.svelte';
  type Color = 'bad' | 'accent' | 'warn' | 'pending' | 'ok' | 'move' | 'lost';
  let { data, labels, height = 190, unit, title, colors = ['accent', 'warn', 'pending', 'ok', 'move', 'bad', 'lost'], dashed = -1, stretch, lanes = [], daily = false }: {
    /** The first row has the times in seconds since 1970. Then there is one row of values for each label. */
    data: (number | null)[][]; labels: string[]; height?: number; unit: string; title: string; colors?: Color[];
    /** Index of the line that is a limit, and not a measured value. It is dashed. */
    dashed?: number; stretch?: Stretch; lanes?: Lane[];
    /** The times are local midnights, and the values of at most two rows are bars for these days. */
    daily?: boolean;
  } = $props();
  let box: HTMLDivElement;
  let plot: uPlot | undefined;
  let at = $state<number | null>(null); // index of the time under the cursor
  const color = (i: number) => colors[i % colors.length]!;

  const times = $derived((data[0] ?? []) as number[]);
  const margin = $derived(daily ? 43200 : 0); // for the first and the last bar
  const ends = $derived.by((): [number, number] => (stretch ? stretch.window(times.at(-1)) : [(times[0] ?? 0) - margin, (times.at(-1) ?? 1) + margin]));
  const cursor = $derived(at === null ? null : (times[at] ?? null));
  /** A short unit follows each number of the axis. A longer one stands above the axis. */
  const axisUnit = $derived(unit.trim().length <= 5 ? unit.trim() : '');
  const axisWidth = $derived(48 + 6 * axisUnit.length);
  const names = $derived(labels.join('\n'));
  $effect(() => {
    void ends;
    if (plot?.series.length === data.length) plot.setData(data as uPlot.AlignedData);
  });
  $effect(() => {
    void (look.theme + look.dark + language.lang);
    void names;
    void axisUnit;
    return untrack(build);
  });
  function build(): () => void {
    const css = getComputedStyle(document.documentElement);
    const value = (name: string) => css.getPropertyValue('--' + name).trim();
    const axis: uPlot.Axis = { stroke: value('muted'), grid: { stroke: value('line'), width: 1 }, ticks: { show: false }, font: `11px ${value('font')}` };
    const opts: uPlot.Options = {
      width: Math.max(200, box.clientWidth),
      height,
      padding: [10, 18, 0, 0],
      legend: { show: false },
      cursor: { points: { size: 6 }, drag: { x: !!stretch, y: false, setScale: false }, bind: { dblclick: () => () => (stretch?.show(), null) } },
      scales: { x: { range: () => ends }, y: { range: (_u, _min, max) => [0, Math.max(4, max * 1.1)] } },
      axes: [
        daily ? { ...axis, size: 30, space: 60, incrs: [1, 2, 7, 14].map((days) => days * 86400), values: (_u, v) => v.map((x) => shortDay(x, language.lang)) } :
        { ...axis, size: 30, space: 70, incrs: [1, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10800, 21600, 43200, 86400], values: (_u, v, _axis, _space, step) => axisTimes(v, step, language.lang) },
        { ...axis, size: axisWidth, values: (_u, v) => v.map((x) => (x ? si(x) + axisUnit : '0')) },
      ],
      series: [
        {},
        ...labels.map((l, i): uPlot.Series => {
          const c = value(color(i));
          const line = { label: visible(l, 40), stroke: c, width: 1.6, spanGaps: false, points: { show: false } };
          if (daily) return { ...line, width: 0, fill: c, paths: uPlot.paths.bars!(labels.length === 1 ? { size: [0.8, 48] } : { size: [0.4, 24], align: i ? 1 : -1 }) };
          if (i === dashed) return { ...line, dash: [6, 4] };
          return labels.length === 1 || dashed >= 0 ? { ...line, fill: c + '22' } : line;
        }),
      ],
      hooks: {
        setCursor: [(u) => (at = u.cursor.idx ?? null)],
        setSelect: [(u) => {
          const { left, width } = u.select;
          u.setSelect({ left: 0, top: 0, width: 0, height: 0 }, false);
          if (width > 4) stretch?.set(u.posToVal(left, 'x'), u.posToVal(left + width, 'x'));
        }],
      },
    };
    plot = new uPlot(opts, data as uPlot.AlignedData, box);
    const free = pinchable(plot, (from, to) => stretch?.set(from, to));
    const ro = new ResizeObserver(() => plot?.setSize({ width: Math.max(200, box.clientWidth), height }));
    ro.observe(box);
    return () => {
      ro.disconnect();
      free();
      plot?.destroy();
      plot = undefined;
      at = null;
    };
  }

  /** Moves the cursor to the i-th time; null removes the cursor. */
  function point(i: number | null) {
    if (plot) plot.setCursor({ left: i === null ? -10 : plot.valToPos(times[i]!, 'x'), top: i === null ? -10 : 0 });
  }
  function key(e: KeyboardEvent) {
    if (!stretch || !['+', '-', 'Escape'].includes(e.key)) return;
    e.preventDefault();
    if (e.key === 'Escape') stretch.show();
    else stretch.scale(e.key === '+' ? 0.5 : 2);
  }
  const first = $derived(Math.max(0, times.findIndex((x) => x >= ends[0])));
  const last = $derived(Math.max(first, times.findLastIndex((x) => x <= ends[1])));
  const when = $derived(daily ? shortDay(cursor ?? times[last] ?? 0, language.lang) : cursor === null ? '' : local(new Date(cursor * 1000).toISOString(), language.lang));
  const shown = (row: (number | null)[] | undefined) => {
    const v = at === null ? row?.slice(first, last + 1).findLast((x) => x !== null) : row?.[at];
    return v === null || v === undefined ? '–' : si(v) + unit;
  };
  const texts = $derived(cursor === null ? [] : textsAt(lanes, cursor));
  const words = $derived([when, ...labels.map((l, i) => `${visible(l, 40)}: ${shown(data[i + 1])}`), ...texts].join(', '));
</script>

<figure aria-label={title} style:--axis="{axisWidth}px">
  {#if !axisUnit}<p class="small muted">{unit}</p>{/if}
  <div bind:this={box} class="box" aria-hidden="true"></div>
  {#if times.length}
    <input class="sr" type="range" min={first} max={last} value={at ?? last} aria-label="{title}: {t().plot.cursor}" aria-valuetext={words} onfocus={() => point(last)} onblur={() => point(null)} oninput={(e) => point(e.currentTarget.valueAsNumber)} onkeydown={key} />
  {/if}
  <Lanes {lanes} from={ends[0]} to={ends[1]} {cursor} />
  <ul class="legend">
    {#if when}<li class="num" data-cursor>{when}</li>{/if}
    {#each labels as l, i (l)}<li><svg viewBox="0 0 10 10" class={color(i)} aria-hidden="true"><rect width="10" height="10" rx="3" /></svg><bdi>{visible(l, 40)}</bdi> <span class="num muted">{shown(data[i + 1])}</span></li>
    {:else}<li class="muted">{t().drops.none}</li>{/each}
    {#each texts as text (text)}<li><bdi>{text}</bdi></li>{/each}
  </ul>
</figure>

<style>
  figure { position: relative; min-width: 0; }
  figure:has(input:focus-visible) { outline: 2px solid var(--accent); outline-offset: 2px; border-radius: 4px; }
  .box { width: 100%; overflow: hidden; }
  /* A finger that moves sideways moves the cursor, and the page goes on scrolling up and down. */
  .box :global(.u-over) { touch-action: pan-y; }
  .legend { display: flex; flex-wrap: wrap; gap: 4px 16px; padding: 6px 4px 0 var(--axis); font-size: .86rem; }
  svg { width: 10px; height: 10px; margin-right: 6px; fill: currentColor; }
  .bad { color: var(--bad); } .accent { color: var(--accent); } .warn { color: var(--warn); } .pending { color: var(--pending); }
  .ok { color: var(--ok); } .move { color: var(--move); } .lost { color: var(--lost); }
  @media (max-width: 640px) { .legend { padding-left: 8px; } }
</style>
