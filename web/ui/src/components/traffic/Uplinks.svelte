<script lang="ts">
  // The uplinks of the nodes, the fullest first.
  import { language, t } from '../../lib/i18n.svelte';
  import { href } from '../../lib/router.svelte';
  import { num, si } from '../../lib/text';
  import { bits, type Uplink } from '../../lib/traffic';
  import Name from '../common/Name.svelte';
  import Spark from '../charts/Spark.svelte';
  let { of }: { of: Uplink[] } = $props();
  const page = 10;
  let maxRows = $state(page);
  const larger = (u: Uplink) => Math.max(u.in.bytes, u.out.bytes);
  const fill = (u: Uplink) => (u.speed ? larger(u) / u.speed : 0);
  const sorted = $derived(of.toSorted((a, b) => fill(b) - fill(a) || larger(b) - larger(a)));
  const percent = (u: Uplink) => `${Math.round(100 * fill(u))} %`;
</script>

{#if sorted.length}
  <section class="panel" data-uplinks={sorted.length}>
    <header><h2>{t().uplinks.title}</h2></header>
    <div class="scroll"><table class="cards">
      <thead><tr><th>{t().vms.node}</th><th>{t().vms.tap}</th><th class="right">{t().uplinks.in}</th><th class="right">{t().uplinks.out}</th><th class="right">{t().uplinks.full}</th><th class="right">{t().uplinks.lost}</th><th>{t().traffic.last}</th></tr></thead>
      <tbody>{#each sorted.slice(0, maxRows) as u (u.node + ' ' + u.name)}
        <tr>
          <td data-label={t().vms.node}><a href={href('nodes', u.node)}><Name text={u.node} max={30} /></a></td>
          <td data-label={t().vms.tap} class="mono"><Name text={u.name} max={24} /></td>
          <td data-label={t().uplinks.in} class="right num">{bits(u.in.bytes)}</td>
          <td data-label={t().uplinks.out} class="right num">{bits(u.out.bytes)}</td>
          <td data-label={t().uplinks.full} class="right num"><span class={fill(u) >= 0.9 ? 'bad' : ''}>{u.speed ? percent(u) : '–'}</span></td>
          <td data-label={t().uplinks.lost} class="right num"><span class={u.lost_in + u.lost_out >= 1 ? 'bad' : ''}>{si(u.lost_in + u.lost_out)}{t().traffic.perSecond}</span></td>
          <td data-label={t().traffic.last}><Spark rows={[u.curve.in, u.curve.out]} label={t().uplinks.curve} /></td>
        </tr>
      {/each}</tbody>
    </table></div>
    {#if sorted.length > maxRows}<div class="row body small muted">{t().common.shown(num(maxRows, language.lang), num(sorted.length, language.lang))}<button type="button" class="btn small" onclick={() => (maxRows += 50)}>{t().common.more}</button></div>{/if}
  </section>
{/if}
