<script lang="ts">
  // A bar from 0 to 100 percent. The darker part is a share of the whole, for example soft interrupts of a core.
  let { value, part = 0, calm = false, label }: { value: number; part?: number; /** A high value is not shown as a problem. */ calm?: boolean; label: string } = $props();
  const within = (v: number) => Math.min(100, Math.max(0, v));
</script>

<svg viewBox="0 0 100 8" preserveAspectRatio="none" role="img" aria-label={label}>
  <rect width="100" height="8" class="all" />
  <rect width={within(value)} height="8" class={value >= 90 && !calm ? 'high' : 'value'} />
  <rect width={within(part)} height="8" class="part" />
</svg>

<style>
  svg { width: 100%; height: 8px; border-radius: 4px; display: block; }
  .all { fill: var(--line); }
  .value { fill: var(--accent); }
  .high { fill: var(--bad); }
  .part { fill: var(--warn); }
</style>
