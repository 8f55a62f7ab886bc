<script lang="ts">
  // A small curve without axes. It only shows the trend; the present value is beside it.
  let { rows, label, steps = 90 }: { rows: number[][]; label: string; steps?: number } = $props();
  const width = 120;
  const height = 26;
  const least = 1000; // smaller values are noise, and stay at the bottom
  const top = $derived(Math.max(least, ...rows.flat()));
  const line = (row: number[]) => row.map((v, i) => `${(width - (row.length - 1 - i) * (width / (steps - 1))).toFixed(1)},${(height - 1 - (v / top) * (height - 2)).toFixed(1)}`).join(' ');
</script>

<svg viewBox="0 0 {width} {height}" role="img" aria-label={label} preserveAspectRatio="none">
  {#each rows as row, i (i)}<polyline points={line(row)} class="c{i}" />{/each}
</svg>

<style>
  svg { width: 120px; height: 26px; vertical-align: middle; }
  polyline { fill: none; stroke-width: 1.5; vector-effect: non-scaling-stroke; }
  .c0 { stroke: var(--accent); }
  .c1 { stroke: var(--move); }
</style>
