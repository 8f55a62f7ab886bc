<script lang="ts">
  // A table of incidents. Each leads to its page, and has a button that responds to it.
  import { severityOf } from '../../lib/alarm.svelte';
  import Restriction from '../blocks/Restriction.svelte';
  import { amountOf, checkText, kindName, whom, type Incident } from '../../lib/incidents';
  import { t } from '../../lib/i18n.svelte';
  import { href } from '../../lib/router.svelte';
  import { endText } from '../../texts/incidentState';
  import { network } from '../../texts/network';
  import Icon from '../common/Icon.svelte';
  import Name from '../common/Name.svelte';
  import Mitigate from '../policy/Mitigate.svelte';
  import Time from '../common/Time.svelte';
  let { items, vm = true }: { items: Incident[]; vm?: boolean } = $props();
</script>

<div class="scroll"><table class="cards">
  <thead><tr>
    <th>{t().incidents.kind}</th>{#if vm}<th>{t().vms.columns.name}</th>{/if}<th>{t().vms.node}</th><th class="right">{t().incidents.peak}{items.some((i) => i.case) ? ` / ${t().incidents.check}` : ''}</th><th>{t().incidents.began}</th><th>{t().incidents.state}</th>
    <th><span class="sr">{t().common.actions}</span></th>
  </tr></thead>
  <tbody>{#each items as i (i.id)}
    <tr data-incident={i.id}>
      <td class="what"><a class="badge {i.ended ? '' : severityOf([i])}" href={href('incidents', i.id)}>{#if !i.ended}<Icon name="warn" />{/if}{kindName(i.kind)}</a>{#if i.expected}{' '}<span class="badge ok">{t().incidents.expected}</span>{/if}</td>
      {#if vm}<td class="whom"><span><a href={whom(i).href}><Name text={whom(i).name} /></a>{#if i.restriction}{' '}<Restriction of={i.restriction} brief />{/if}</span></td>{/if}
      <td data-label={t().vms.node} class="nowrap">{#if i.node}<a href={href('nodes', i.node)}><Name text={i.node} max={30} /></a>{:else}–{/if}</td>
      <td data-label={i.case ? t().incidents.check : t().incidents.peak} class="right" class:num={!i.case}>{#if i.case}<bdi>{checkText(i)}</bdi>{:else if i.vms}{network().floodOn(kindName(i.flood ?? ''), i.vms)}{:else}{amountOf(i.kind, i.peak)}{/if}</td>
      <td data-label={t().incidents.began}><Time at={i.began} relative /></td>
      <td data-label={t().incidents.state}>{#if i.ended}<span title={endText(i)}>{t().incidents.over} <Time at={i.ended} relative /></span>{:else}{t().incidents.goesOn}{/if}</td>
      <td class="actions"><Mitigate incident={i} look="small main" /></td>
    </tr>
  {/each}</tbody>
</table></div>

<style>
  /* Rows out of sight cost nothing. */
  tbody tr { content-visibility: auto; contain-intrinsic-block-size: auto 41px; }
  /* On a phone, the type and the VM are the heading of a card, and the rest is a line of text. */
  @media (max-width: 640px) {
    table.cards tbody tr { display: flex; flex-wrap: wrap; align-items: baseline; column-gap: 12px; contain-intrinsic-block-size: auto 90px; }
    table.cards td { width: auto; }
    table.cards td.whom { flex: 1 1 calc(100% - 190px); font-weight: 600; }
    table.cards td[data-label] { color: var(--muted); font-size: .93rem; }
    table.cards td[data-label]::before { content: none; }
    table.cards td.actions { margin-left: auto; padding: 0; }
  }
</style>
