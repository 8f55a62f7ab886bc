<script lang="ts">
  // A traffic quota: how much of it is used, what follows, and the buttons that change it.
  import { daysTexts } from '../../features/bills/daysTexts';
  import Gaps from '../../features/bills/Gaps.svelte';
  import { accountTitle } from '../../lib/accountNames.svelte';
  import { path, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { bytes, rateText, visible } from '../../lib/text';
  import type { TrafficQuota } from '../../lib/types';
  import Ask from '../forms/Ask.svelte';
  import Do from '../forms/Do.svelte';
  import Icon from '../common/Icon.svelte';
  import Meter from '../charts/Meter.svelte';
  import QuotaEdit from './QuotaEdit.svelte';
  import Said from '../common/Said.svelte';
  import Time from '../common/Time.svelte';
  let { quota, onchange }: { quota: TrafficQuota; onchange: () => void } = $props();
  const period = $derived(quota.period);
  const used = $derived(t().quota.used(bytes(period.used), bytes(period.allowed), period.incomplete.length > 0));
  let act = $state<'' | 'add' | 'edit' | 'reset' | 'remove'>('');
  const close = () => (act = '');
  let revision = 0; // of the quota when the user asked to remove it
  let gigabytes = $state(100);
  async function add(key: string) {
    await send('POST', path('quotas', quota.id, 'additions'), { bytes: Math.round(gigabytes * 1e9) }, { key });
    onchange();
  }
  const reset = (key: string) => send('POST', path('quotas', quota.id, 'reset'), undefined, { key }).then(onchange);
  const remove = (key: string) => send('DELETE', path('quotas', quota.id), undefined, { key, revision }).then(onchange);
</script>

<section class="panel" data-quota={quota.id}>
  <header>
    <h2>{quota.account ? t().quota.ofAccount(visible(accountTitle(quota.account), 80)) : `${t().quota.title}: ${visible(fleet.vms.get(quota.vm ?? '')?.name || quota.vm || '', 40)}`}</h2>
    <a class="small" href={path('quotas', quota.id, 'periods.csv')} download="traffic.csv">{t().quota.days}</a>
  </header>
  <div class="body stack">
    <div class="row">
      <strong class="grow">{used}</strong>
      <Do scope={fleet.ticketScope} onclick={() => (act = 'add')}>{t().quota.add}</Do>
    </div>
    <Meter value={(100 * period.used) / period.allowed} label={used} />
    <p class="small muted">
      {t().quota.counts[quota.terms.counts ?? 'both']}
      {t().quota.then[quota.terms.then ?? 'bill'](rateText({ bits_per_second: quota.terms.bits_per_second ?? 0 }))}
      {t().quota.next} <Time at={period.end} />
    </p>
    {#if quota.refused}<p class="small warn"><Icon name="warn" /> <Said text={quota.refused} max={300} /></p>{/if}
    <Gaps reasons={period.incomplete} />
    <div class="row">
      <Do look="small" scope={fleet.blockScope} onclick={() => (act = 'edit')}>{t().quota.change}</Do>
      <Do look="small" scope={fleet.blockScope} onclick={() => (act = 'reset')}>{t().quota.reset}</Do>
      <Do look="small" scope={fleet.blockScope} onclick={() => { revision = quota.revision ?? 0; act = 'remove'; }}>{t().quota.remove}</Do>
    </div>
  </div>
</section>
{#if act === 'edit'}<QuotaEdit id={quota.id} {quota} ondone={onchange} onclose={close} />
{:else if act === 'reset'}
  <Ask title={t().quota.reset} word={t().quota.reset} scope={fleet.blockScope} run={reset} onclose={close}><p>{t().quota.resetAsk} {daysTexts().excessStays}</p></Ask>
{:else if act === 'remove'}
  <Ask title={t().quota.remove} word={t().quota.remove} danger scope={fleet.blockScope} run={remove} onclose={close}><p>{t().quota.removeAsk} {daysTexts().excessStays}</p></Ask>
{:else if act === 'add'}
  <Ask title={t().quota.add} word={t().quota.add} scope={fleet.ticketScope} run={add} onclose={close}>
    <div class="field">
      <label for="q-add">{t().quota.gigabytes}</label>
      <input id="q-add" data-field="bytes" type="number" min="0.001" step="any" required bind:value={gigabytes} />
    </div>
  </Ask>
{/if}
