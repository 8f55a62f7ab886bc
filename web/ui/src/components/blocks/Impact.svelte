<script lang="ts">
  // The VMs, nodes and addresses to which a block would apply.
  import { language, t } from '../../lib/i18n.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { num } from '../../lib/text';
  import type { Block, Impact, Target } from '../../lib/types';
  import { reasonOf } from '../../lib/restriction';
  import { href } from '../../lib/router.svelte';
  import Name from '../common/Name.svelte';
  import ProtectedNotice from '../protected/ProtectedNotice.svelte';
  /** would is the block that the dry run has returned. */
  let { impact, target, would }: { impact: Impact | undefined; target: Target; would: Block | undefined } = $props();
  const lags = $derived(would?.not_cut_off?.length || fleet.members.some((node) => !node.healthy));
  const overlaps = $derived(impact?.overlaps.filter((b) => !b.protects) ?? []);
  const n = (x: number) => num(x, language.lang);
</script>

{#if impact}
  <div class="figures">
    <div><b>{n(impact.count_vms)}</b>{t().impact.vms(impact.count_vms)}</div>
    <div><b>{n(impact.nodes.length)}</b>{t().impact.nodes(impact.nodes.length)}</div>
    {#if impact.addresses > 0}<div><b>{n(impact.addresses)}</b>{t().impact.addresses(impact.addresses)}</div>{/if}
  </div>
  {#if impact.count_vms > 0}
    <p class="small">{#each impact.vms.slice(0, 8) as v, i (v)}{i ? ', ' : ''}<Name text={impact.names?.[i] ?? v} max={30} />{/each}{#if impact.count_vms > 8}{' '}{t().impact.more(n(impact.count_vms - 8))}{/if}{#if impact.nodes.length}{' '}<span class="muted">{t().impact.on} {impact.nodes.slice(0, 5).join(', ')}{impact.nodes.length > 5 ? ' …' : ''}</span>{/if}</p>
  {:else if !target.list}<p class="small muted">{t().impact.noVMs}</p>{/if}
  {#if impact.services?.length}<p class="small" data-services>{t().impact.services} <Name text={impact.services.map((s) => s.name).join(', ')} max={200} /></p>{/if}
  <p class="small muted">{lags ? t().outcome.willLag : t().impact.everywhere(fleet.members.length)}</p>
  <ProtectedNotice {impact} />
  {#if overlaps.length}
    <p class="small">{t().impact.overlaps} {#each overlaps.slice(0, 6) as b, i (b.id)}{i ? ', ' : ''}<a href={href('blacklist', b.id)} target="_blank">{reasonOf(b.reason)}</a>{/each}{#if overlaps.length > 6} …{/if}</p>
  {/if}
{/if}

<style>
  .figures { display: flex; gap: 20px; flex-wrap: wrap; }
  .figures div { display: flex; flex-direction: column; color: var(--muted); font-size: .86rem; }
  b { font-size: 1.7rem; line-height: 1.15; color: var(--text); font-variant-numeric: tabular-nums; }
</style>
