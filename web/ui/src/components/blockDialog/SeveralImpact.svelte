<script lang="ts">
  // The VMs and outside addresses to which several blocks would apply.
  import { language, t } from '../../lib/i18n.svelte';
  import { num } from '../../lib/text';
  import type { BulkResult } from '../../lib/types';
  import Name from '../common/Name.svelte';
  let { trial }: { trial: BulkResult[] } = $props();
  const maxNames = 12;
  const impacts = $derived(trial.flatMap((r) => (r.impact && (!r.problem || r.problem.code === 'too_many') ? [r.impact] : [])));
  /** Each VM counts once, also if its account is chosen too. */
  const names = $derived([...new Map(impacts.flatMap((i) => i.vms.map((id, n) => [id, i.names?.[n] || id] as const))).values()]);
  const shown = $derived(names.slice(0, maxNames));
  const vms = $derived(impacts.reduce((sum, i) => sum + i.count_vms - i.vms.length, names.length));
  const outside = $derived(impacts.reduce((sum, i) => sum + (i.count_vms ? 0 : i.addresses), 0));
</script>

<div class="figures">
  <div><b>{num(vms, language.lang)}</b>{t().impact.vms(vms)}</div>
  {#if outside}<div><b>{num(outside, language.lang)}</b>{t().impact.addresses(outside)}</div>{/if}
</div>
{#if vms}
  <p class="small" data-vm-names>
    {#each shown as name, i (i)}{i ? ', ' : ''}<Name text={name} max={30} />{/each}
    {#if vms > shown.length}{t().impact.more(num(vms - shown.length, language.lang))}{/if}
  </p>
{/if}

<style>
  .figures {
    display: flex;
    gap: 20px;
    flex-wrap: wrap;
  }
  .figures div {
    display: flex;
    flex-direction: column;
    color: var(--muted);
    font-size: 0.86rem;
  }
  b {
    font-size: 1.7rem;
    line-height: 1.15;
    color: var(--text);
    font-variant-numeric: tabular-nums;
  }
</style>
