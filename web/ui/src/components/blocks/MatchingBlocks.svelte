<script lang="ts">
  // The blocks that apply to a packet, the strictest first.
  import { language, t } from '../../lib/i18n.svelte';
  import { directionOf, typeOf, wordingOf } from '../../lib/restriction';
  import { href } from '../../lib/router.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { num } from '../../lib/text';
  import type { ExplainedHold } from '../../lib/types';
  import Name from '../common/Name.svelte';
  import TargetName from './TargetName.svelte';
  import Time from '../common/Time.svelte';
  /** Without a sender, it is not known whether a filter applies. */
  let { blocks, noSender }: { blocks: ExplainedHold[]; noSender: boolean } = $props();
</script>

<div class="scroll" data-matching={blocks.length}>
  <table class="cards">
    <thead><tr><th>{t().blocks.id}</th><th>{t().blocks.reason}</th><th>{t().blocks.kind}</th><th>{t().explain.by}</th><th>{t().blocks.since}</th><th class="right">{t().blocks.dropped}</th></tr></thead>
    <tbody>
      {#each blocks as h, i (h.block + '-' + i)}
        <tr>
          <td data-label={t().blocks.id}><span><a href={href('blacklist', h.block)}>{h.block}</a> {#if h.decides}<span class="badge accent">{t().explain.decides}</span>{/if}{#if !h.treats && !(noSender && wordingOf(h) === 'filter')}<span class="badge">{t().explain.not}</span>{/if}{#if h.started}<span class="badge warn">{t().explain.started}</span>{/if}</span></td>
          <td data-label={t().blocks.reason}><span><Name text={t().reasons[h.reason] ?? h.reason} /></span></td>
          <td data-label={t().blocks.kind}>{#if h.shape}{typeOf({ shape: h.shape })} · {directionOf({ ...h, shape: h.shape })}{/if}</td>
          <td data-label={t().explain.by}><span><TargetName target={h.target} name={fleet.vms.get(h.target.vm ?? h.target.to_vm ?? '')?.name} /> <span class="small muted"><Name text={h.by} max={80} /></span></span></td>
          <td data-label={t().blocks.since}><Time at={h.since} relative /></td>
          <td data-label={t().blocks.dropped} class="right num">{num(h.counters.packets, language.lang)}</td>
        </tr>
      {/each}
    </tbody>
  </table>
</div>
