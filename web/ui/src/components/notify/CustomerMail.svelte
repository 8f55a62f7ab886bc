<script lang="ts">
  // Whether all customers are mailed.
  import { get, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { Live } from '../../lib/live.svelte';
  import type { components } from '../../lib/openapi';
  import { fleet } from '../../lib/state.svelte';
  import Ask from '../forms/Ask.svelte';
  import Do from '../forms/Do.svelte';
  import Problem from '../common/Problem.svelte';
  import CustomerMailForm from './CustomerMailForm.svelte';
  import CustomerMailPreview from './CustomerMailPreview.svelte';
  import { customerMailTexts } from './customerMailTexts';
  const live = new Live((signal) => get<components['schemas']['CustomerMail']>('/v1/customer-mail', undefined, { signal }), {
    since: () => fleet.rev.objects,
  });
  let dialog = $state<'' | 'form' | 'off' | 'preview'>('');
  const x = $derived(customerMailTexts());
  function onclose() {
    dialog = '';
    live.soon();
  }
</script>

<section class="panel" data-customer-mail={live.value?.from}>
  <header><h2>{x.title}</h2></header>
  <div class="body stack">
    {#if live.error}<Problem error={live.error} />{/if}
    <p class="muted">{x.about}</p>
    {#if live.value}
      <p>{live.value.from ? x.isOn(live.value.from) : x.isOff}</p>
      <div class="row">
        <Do scope="admin" onclick={() => (dialog = 'form')}>{live.value.from ? t().common.edit : x.turnOn}</Do>
        <button type="button" class="btn" onclick={() => (dialog = 'preview')}>{x.preview}</button>
        {#if live.value.from}<Do scope="admin" onclick={() => (dialog = 'off')}>{x.turnOff}</Do>{/if}
      </div>
    {/if}
  </div>
</section>
{#if dialog === 'form' && live.value}<CustomerMailForm settings={live.value} {onclose} />
{:else if dialog === 'preview'}<CustomerMailPreview {onclose} />
{:else if dialog === 'off'}
  <Ask title={x.title} word={x.turnOff} danger run={() => send('DELETE', '/v1/customer-mail')} {onclose}><p>{x.offWarning}</p></Ask>
{/if}
