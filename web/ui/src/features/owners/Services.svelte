<script lang="ts">
  // The billing services of a VM, as rows of its facts.
  import AccountName from '../../components/accounts/AccountName.svelte';
  import Time from '../../components/common/Time.svelte';
  import type { VM } from '../../lib/types';
  import { ownerTexts } from './texts';
  let { vm }: { vm: VM } = $props();
  const texts = $derived(ownerTexts());
</script>

{#each vm.details?.billing?.services ?? [] as s (`${s.actor} ${s.id}`)}
  <dt>{texts.service}</dt>
  <dd data-service={s.id}>
    {s.id} <span class="badge" class:warn={s.state !== 'active'}>{texts.states[s.state]}</span>
    {#if s.client}{texts.client} <AccountName id={s.client} />{/if}
    {#if !s.bound}· <span class="warn">{texts.unbound}</span>{/if}
    <br /><span class="small muted">{texts.reported} <Time at={s.reported_at} relative /></span>
  </dd>
{/each}
