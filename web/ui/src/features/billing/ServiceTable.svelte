<script lang="ts">
  // Services with their VMs. With advise, each row says how to resolve its conflict.
  import Ask from '../../components/forms/Ask.svelte';
  import Do from '../../components/forms/Do.svelte';
  import AccountName from '../../components/accounts/AccountName.svelte';
  import Name from '../../components/common/Name.svelte';
  import { path, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { href } from '../../lib/router.svelte';
  import { visible } from '../../lib/text';
  import type { BillingService } from '../../lib/types';
  import { ui } from '../../lib/ui.svelte';
  import { who } from '../../lib/who';
  import { ownerTexts } from '../owners/texts';
  import { isConflict, otherName, serviceKey, vmOf } from './service';
  import { watchStopped } from './stopped.svelte';
  import { billingTexts } from './texts';
  let { items, advise = false, onchange }: { items: BillingService[]; advise?: boolean; onchange: () => void } = $props();
  const texts = $derived(billingTexts());
  let chosen = $state.raw<BillingService | null>(null);
  const isStopped = watchStopped(() => items);
  async function rebind(key: string) {
    const { id, actor } = chosen!;
    await send('POST', path('billing', 'services', id, 'rebind'), undefined, { key, query: { actor } });
    ui.say(texts.detached(id));
    onchange();
  }
</script>

<div class="scroll">
  <table class="cards">
    <thead
      ><tr
        ><th>{texts.service}</th><th>{t().vms.owner}</th><th>{t().blocks.state}</th><th>{t().targets.vm}</th><th>{texts.match}</th><th
          ><span class="sr">{t().common.actions}</span></th
        ></tr
      ></thead
    >
    <tbody>
      {#each items as s (serviceKey(s))}
        <tr data-service={s.id}>
          <td data-label={texts.service}
            ><span><strong><Name text={s.id} /></strong> <span class="small muted"><Name text={who(s.actor)} /></span></span></td
          >
          <td data-label={t().vms.owner}
            >{#if s.client}<a href={href('accounts', s.client)}><AccountName id={s.client} /></a>{:else}–{/if}</td
          >
          <td data-label={t().blocks.state} class="nowrap"
            >{ownerTexts().states[s.state]}
            {#if isStopped(s)}<span class="badge warn" data-stopped>{texts.admit.stopped}</span>{/if}</td
          >
          <td data-label={t().targets.vm}>
            <span>
              {#if s.vm && s.match !== 'gone'}<a href={href('vms', s.vm)}><Name text={vmOf(s)} max={40} /></a>
              {:else}<Name text={vmOf(s) || '–'} max={40} />{/if}
              {#if otherName(s)}<span class="small muted"><Name text={otherName(s)} max={40} /></span>{/if}
            </span>
          </td>
          <td data-label={texts.match} class:advise>
            <div>
              <span class="badge" class:warn={isConflict(s)}>{texts.matches[s.match]}</span>
              {#if advise}<p class="small muted">
                  {s.name || s.vm ? texts.advice[s.match as keyof typeof texts.advice] : texts.unnamed}
                </p>{/if}
            </div>
          </td>
          <td class="actions"
            >{#if s.vm}<Do look="small" label="{texts.rebind} {s.id}" onclick={() => (chosen = s)}>{texts.rebind}</Do>{/if}</td
          >
        </tr>
      {/each}
    </tbody>
  </table>
</div>
{#if chosen}
  <Ask title={texts.rebindTitle(chosen.id)} word={texts.rebind} scope="operator" run={rebind} onclose={() => (chosen = null)}>
    <p>{chosen.state === 'ended' ? texts.rebindEnded : texts.rebindAbout(visible(chosen.name || vmOf(chosen), 60))}</p>
    {#if chosen.state === 'suspended'}<p class="notice warn">{texts.rebindSuspended}</p>{/if}
  </Ask>
{/if}

<style>
  @media (min-width: 641px) {
    .advise {
      width: 38%;
    }
  }
</style>
