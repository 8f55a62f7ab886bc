<script lang="ts">
  // Incidents and blocks as bars on the time axis of a plot. Each bar is a link.
  import { rowsOf, type Bar, type Lane } from '../../lib/lanes';
  import Icon from '../common/Icon.svelte';
  let { lanes, from, to, cursor }: { lanes: Lane[]; from: number; to: number; cursor: number | null } = $props();
  const width = 1000;
  const rowHeight = 14;
  const x = (time: number) => Math.min(width, Math.max(0, ((time - from) / (to - from)) * width));
  const inSight = (b: Bar) => b.from <= to && (b.to ?? Infinity) >= from;
  const least = 5; // the smallest width of a bar, so that short incidents and blocks stay visible
</script>

{#each lanes as lane (lane.label)}
  {@const rows = rowsOf(lane.bars.filter(inSight))}
  {#if rows.length}
    <div class="lane" data-lane={lane.icon}>
      <span class="label {lane.look}" title={lane.label}><Icon name={lane.icon} /><span class="sr">{lane.label}</span></span>
      <svg viewBox="0 0 {width} {rows.length * rowHeight}" height={rows.length * rowHeight} preserveAspectRatio="none" role="group" aria-label={lane.label}>
        {#each rows as row, i (i)}
          {#each row as b (b.id)}
            {@const left = Math.min(x(b.from), width - least)}
            <a href={b.href} aria-label={b.text}>
              <rect x={left} y={i * rowHeight + 1} width={Math.max(least, x(b.to ?? to) - left)} height={rowHeight - 3} class={b.look ?? lane.look}><title>{b.text}</title></rect>
            </a>
          {/each}
        {/each}
        {#if cursor !== null}<line x1={x(cursor)} x2={x(cursor)} y1="0" y2={rows.length * rowHeight} />{/if}
      </svg>
    </div>
  {/if}
{/each}

<style>
  /* The margins are those of the plot's axes. */
  .lane { display: grid; grid-template-columns: var(--axis) minmax(0, 1fr); padding-right: 18px; align-items: center; margin-top: 4px; }
  .label { justify-self: end; padding-right: 8px; line-height: 1; }
  svg { width: 100%; display: block; background: var(--raised); border-radius: 3px; }
  rect { fill: currentColor; opacity: .75; }
  a:hover rect { opacity: 1; }
  a:focus-visible { outline: none; }
  a:focus-visible rect { opacity: 1; stroke: var(--text); stroke-width: 2; vector-effect: non-scaling-stroke; }
  line { stroke: var(--text); stroke-width: 1; vector-effect: non-scaling-stroke; pointer-events: none; }
</style>
