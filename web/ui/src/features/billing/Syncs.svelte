<script lang="ts">
  // The syncs of billing systems, with their last run and what it has refused.
  import Ask from '../../components/forms/Ask.svelte';
  import Do from '../../components/forms/Do.svelte';
  import Empty from '../../components/tables/Empty.svelte';
  import Loading from '../../components/common/Loading.svelte';
  import Name from '../../components/common/Name.svelte';
  import Problem from '../../components/common/Problem.svelte';
  import Said from '../../components/common/Said.svelte';
  import Time from '../../components/common/Time.svelte';
  import { get, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { Live } from '../../lib/live.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { visible } from '../../lib/text';
  import type { BillingSync, BillingSyncs } from '../../lib/types';
  import { who } from '../../lib/who';
  import Admit from './Admit.svelte';
  import { withButtons } from './buttons';
  import { billingTexts } from './texts';
  let { onchange }: { onchange: () => void } = $props();
  const texts = $derived(billingTexts());
  const refresh = { since: () => fleet.rev.objects, everyMs: 60_000 }; // a sync becomes overdue without an event
  const live = new Live((signal) => get<BillingSyncs>('/v1/billing/syncs', undefined, { signal }), refresh);
  const syncs = $derived(live.value?.items ?? []);
  let chosen = $state.raw<{ sync: BillingSync; action: 'admit' | 'forget' | 'share' | 'separate' } | null>(null);
  async function run(key: string) {
    const { sync, action } = chosen!;
    if (action === 'forget')
      await send('DELETE', '/v1/billing/syncs', undefined, { key, query: { actor: sync.actor, reason: sync.reason } });
    else await send('PUT', '/v1/billing/shared-clients', { actor: sync.actor, shared: action === 'share' }, { key });
    changed();
  }
  function changed() {
    live.soon();
    onchange();
  }
</script>

{#if live.error}<Problem error={live.error} again={() => live.soon()} />{:else if !live.value}<Loading />{/if}
{#if syncs.length}
  <div class="panel scroll" data-syncs>
    <table class="cards">
      <thead
        ><tr
          ><th>{texts.system}</th><th>{t().block.reason}</th><th>{texts.lastRun}</th><th>{t().blocks.state}</th><th
            ><span class="sr">{t().common.actions}</span></th
          ></tr
        ></thead
      >
      <tbody>
        {#each syncs as sync (`${sync.actor} ${sync.reason}`)}
          {@const overdue = sync.due && Date.parse(sync.due) < Date.now()}
          {@const action = sync.shares_clients ? 'separate' : 'share'}
          <tr>
            <td data-label={texts.system} class="nowrap"><strong><Name text={who(sync.actor)} max={24} /></strong></td>
            <td data-label={t().block.reason} class="nowrap"><Name text={t().reasons[sync.reason] ?? sync.reason} max={24} /></td>
            <td data-label={texts.lastRun}><Time at={sync.last_run} relative /></td>
            <td data-label={t().blocks.state}>
              <span>
                {#if overdue}<span class="badge bad">{texts.overdue}</span>{/if}
                {#if sync.problem}<span class="warn"><Said text={withButtons(sync.problem)} max={400} /></span>
                {:else if sync.admitted}<span class="warn" data-admitted>{texts.admit.waiting(sync.admitted)}</span>
                {:else if !overdue}<span class="badge">{texts.ok}</span>{/if}
              </span>
            </td>
            <td class="actions">
              {#if sync.stopped}
                <Do look="small" scope="admin" onclick={() => (chosen = { sync, action: 'admit' })}>{texts.admit.button}</Do>
              {/if}
              {#if sync.reason === 'unpaid' && (syncs.length > 1 || sync.shares_clients)}
                <Do look="small" scope="admin" onclick={() => (chosen = { sync, action })}>{texts[action].button}</Do>
              {/if}
              <Do look="small" scope="admin" onclick={() => (chosen = { sync, action: 'forget' })}>{texts.forget.button}</Do>
            </td>
          </tr>
        {/each}
      </tbody>
    </table>
  </div>
{:else if live.value}
  <section class="panel"><Empty icon="audit" title={texts.noSyncs}>{texts.noSyncsAbout}</Empty></section>
{/if}
{#if chosen?.action === 'admit'}
  <Admit actor={chosen.sync.actor} onchange={changed} onclose={() => (chosen = null)} />
{:else if chosen}
  {@const { button, about } = texts[chosen.action]}
  <Ask
    title="{button}: {visible(who(chosen.sync.actor), 40)}"
    word={button}
    danger={chosen.action === 'forget'}
    {run}
    onclose={() => (chosen = null)}
  >
    <p>{about}</p>
  </Ask>
{/if}
