<script lang="ts">
  // The VMs that send and receive most now, each with a button that blocks it.
  import AccountName from '../components/accounts/AccountName.svelte';
  import Restriction from '../components/blocks/Restriction.svelte';
  import Do from '../components/forms/Do.svelte';
  import DropsPanel from '../components/traffic/DropsPanel.svelte';
  import Empty from '../components/tables/Empty.svelte';
  import Icon from '../components/common/Icon.svelte';
  import IncidentsPanel from '../components/incidents/IncidentsPanel.svelte';
  import Loading from '../components/common/Loading.svelte';
  import Name from '../components/common/Name.svelte';
  import Problem from '../components/common/Problem.svelte';
  import Spark from '../components/charts/Spark.svelte';
  import Uplinks from '../components/traffic/Uplinks.svelte';
  import { t } from '../lib/i18n.svelte';
  import { Live } from '../lib/live.svelte';
  import { href } from '../lib/router.svelte';
  import { fleet } from '../lib/state.svelte';
  import { si, visible } from '../lib/text';
  import { bits, readTraffic, type Order, type Way } from '../lib/traffic';
  import { ui } from '../lib/ui.svelte';
  let order = $state<Order>('bytes');
  let way = $state<Way>('');
  let node = $state('');
  const both = $derived(order === 'connections' || order === 'mail');
  const query = $derived({ order: order + (both ? '' : way), node, limit: '50' });
  const live = new Live((signal) => readTraffic(query, signal), { of: () => JSON.stringify(query), since: () => fleet.rev.blocks, everyMs: 2000 });
  const traffic = $derived(live.value);
  const orders: Order[] = ['bytes', 'packets', 'connections', 'mail'];
  const ways: Way[] = ['', '_in', '_out'];
  const packets = (n: number) => si(n) + t().traffic.perSecond;
</script>

<div class="page">
  <div class="title">
    <h1>{t().nav.traffic}</h1>
    <div class="seg small" role="group" aria-label={t().traffic.order}>{#each orders as o (o)}<label><input type="radio" bind:group={order} value={o} /><span>{t().traffic.orders[o]}</span></label>{/each}</div>
    {#if !both}<div class="seg small" role="group" aria-label={t().traffic.way}>{#each ways as w (w)}<label><input type="radio" bind:group={way} value={w} /><span>{t().traffic.ways[w]}</span></label>{/each}</div>{/if}
    {#if fleet.members.length > 1}<select bind:value={node} aria-label={t().vms.node}><option value="">{t().vms.allNodes}</option>{#each fleet.members as m (m.id)}<option value={m.id}>{visible(m.id, 40)}</option>{/each}</select>{/if}
  </div>
  {#if live.error}<Problem error={live.error} again={() => live.soon()} />{/if}
  {#if traffic?.silent.length}<p class="notice warn"><Icon name="warn" /><span>{t().traffic.silent(traffic.silent.map((s) => visible(s.node, 40)).join(', '))}</span></p>{/if}
  <IncidentsPanel />
  {#if !traffic}{#if !live.error}<Loading />{/if}
  {:else}
    <section class="panel">
      {#if !traffic.vms.length}<Empty icon="pulse" title={t().traffic.empty}>{t().traffic.emptyMore}</Empty>
      {:else}
        <div class="scroll"><table class="cards">
          <thead><tr><th>{t().vms.columns.name}</th><th>{t().vms.node}</th><th class="right">{t().traffic.in}</th><th class="right">{t().traffic.out}</th><th class="right">{t().traffic.mail}</th><th>{t().traffic.last}</th><th><span class="sr">{t().common.actions}</span></th></tr></thead>
          <tbody>{#each traffic.vms as b (b.vm)}
            <tr data-vm={b.vm}>
              <td data-label={t().vms.columns.name}><span><a href={href('vms', b.vm)}><strong><Name text={b.name || b.vm} /></strong></a>{#if b.restriction}{' '}<Restriction of={b.restriction} brief />{/if}{#if b.owner}<br /><a class="small muted" href={href('accounts', b.owner)}><AccountName id={b.owner} /></a>{/if}</span></td>
              <td data-label={t().vms.node}><a href={href('nodes', b.node)}><Name text={b.node} max={30} /></a></td>
              <td data-label={t().traffic.in} class="right num"><span>{bits(b.in.bytes)}<br /><span class="small muted">{packets(b.in.packets)}</span></span></td>
              <td data-label={t().traffic.out} class="right num"><span>{bits(b.out.bytes)}<br /><span class="small muted">{packets(b.out.packets)}</span></span></td>
              <td data-label={t().traffic.mail} class="right num">{b.mail ?? '–'}</td>
              <td data-label={t().traffic.last}><Spark rows={[b.curve.in, b.curve.out]} label={t().traffic.curve} /></td>
              <td class="actions"><Do look="small main" scope={fleet.blockScope} label={`${t().block.open} ${visible(b.name || b.vm, 40)}`} onclick={() => ui.openBlock({ vm: b.vm }, b.name || b.vm)}><Icon name="ban" />{t().block.open}</Do></td>
            </tr>
          {/each}</tbody>
        </table></div>
      {/if}
    </section>
    <p class="small muted">{t().traffic.how(traffic.vms.length, traffic.all, traffic.step)}</p>
    {#if traffic.uncounted.length}<p class="notice"><Icon name="info" /><span>{t().traffic.uncounted(traffic.uncounted.length)} <bdi>{visible(traffic.uncounted[0]!.why, 160)}</bdi></span></p>{/if}
    <Uplinks of={traffic.uplinks} />
  {/if}
  <DropsPanel path="/v1/drops" choose />
</div>

<style>
  select { width: auto; max-width: 240px; }
</style>
