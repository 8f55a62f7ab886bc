<script lang="ts">
  // Messages that were sent, are waiting, or could not be sent.
  import { get, path, send } from '../../lib/api';
  import { clock } from '../../lib/clock.svelte';
  import { language, t } from '../../lib/i18n.svelte';
  import { Live } from '../../lib/live.svelte';
  import type { Message } from '../../lib/notify';
  import { fleet } from '../../lib/state.svelte';
  import { num, visible } from '../../lib/text';
  import { ui } from '../../lib/ui.svelte';
  import Ask from '../forms/Ask.svelte';
  import Do from '../forms/Do.svelte';
  import Empty from '../tables/Empty.svelte';
  import Icon from '../common/Icon.svelte';
  import Loading from '../common/Loading.svelte';
  import Name from '../common/Name.svelte';
  import Problem from '../common/Problem.svelte';
  import Time from '../common/Time.svelte';
  import { messageTexts } from './messageTexts';
  import { notifyTexts } from '../../texts/notify';
  const firstRows = 5; // rules and channels are below the log
  let expanded = $state(false);
  let only = $state<'' | Message['state']>('');
  // Attempts to send cause no events, so the list is also read at intervals.
  const live = new Live((signal) => get<{ items: Message[]; total: number }>('/v1/notify/messages', { state: only, limit: 100 }, { signal }), { of: () => only, since: () => fleet.rev.objects, everyMs: 5000 });
  const rows = $derived(live.value?.items.slice(0, expanded ? undefined : firstRows) ?? []);
  let gone = $state.raw<Message | null>(null);
  async function retry(m: Message) {
    try {
      await send('POST', path('notify', 'messages', m.id, 'retry'));
    } catch (e) {
      ui.fail(e);
    }
    live.soon();
  }
  const looks = { waiting: 'pending', sent: 'ok', failed: 'bad' } as const;
  const icons = { waiting: 'clock', sent: 'check', failed: 'warn' } as const;
</script>

<section class="panel" data-messages={live.value?.items.length}>
  <header>
    <h2>{notifyTexts().messages}</h2>
    <div class="seg small" role="group" aria-label={notifyTexts().state}>
      {#each ['', 'waiting', 'failed', 'sent'] as const as s (s)}<label><input type="radio" bind:group={only} value={s} /><span>{s ? notifyTexts().states[s] : t().common.all}</span></label>{/each}
    </div>
  </header>
  {#if live.error}<div class="body"><Problem error={live.error} /></div>{/if}
  {#if live.value?.items.length}
    <div class="scroll"><table class="cards">
      <thead><tr><th>{notifyTexts().state}</th><th>{notifyTexts().to}</th><th>{notifyTexts().subject}</th><th>{notifyTexts().when}</th><th>{notifyTexts().answer}</th><th><span class="sr">{t().common.actions}</span></th></tr></thead>
      <tbody>{#each rows as m (m.id)}
        <tr data-message={m.state}>
          <td data-label={notifyTexts().state}><span class="badge {looks[m.state]}"><Icon name={icons[m.state]} />{notifyTexts().states[m.state]}</span></td>
          <td class="to" data-label={notifyTexts().to}><strong><Name text={m.recipient} max={40} /></strong></td>
          <td data-label={notifyTexts().subject}><span>{#if m.subject}<Name text={m.subject} max={120} />{:else}{notifyTexts().topics[m.topic] ?? visible(m.topic, 40)}{/if}{#if m.count > 1}{' '}<span class="muted small">{notifyTexts().count(num(m.count, language.lang))}</span>{/if}</span></td>
          <td data-label={notifyTexts().when}><Time at={m.done || m.created} relative /></td>
          <td data-label={notifyTexts().answer}><span class="small">
            {#if m.problem}<span class="warn"><Name text={m.problem} max={200} /></span>{#if m.next}{' '}{notifyTexts().again} <Time at={m.next} relative />{/if}
            {:else if m.state === 'waiting' && m.after && Date.parse(m.after) > clock.now}{messageTexts().collecting} <Time at={m.after} relative />
            {:else if m.state === 'waiting'}{messageTexts().inTurn}
            {:else}{#if m.gateway}<Name text={m.gateway} max={40} />{/if}{#if m.answer}{' '}<span class="muted"><Name text={m.answer} max={120} /></span>{/if}{/if}
          </span></td>
          <td class="actions">{#if m.state === 'failed'}<Do look="small" label={`${notifyTexts().retry} ${m.recipient}`} onclick={() => void retry(m)}>{notifyTexts().retry}</Do>{/if}{#if m.state !== 'sent'}<Do look="small" scope="admin" label={`${t().vms.forget} ${m.recipient}`} onclick={() => (gone = m)}><Icon name="trash" />{t().vms.forget}</Do>{/if}</td>
        </tr>
      {/each}</tbody>
    </table></div>
    {#if live.value.items.length > firstRows}
      <div class="body">
        <button type="button" class="btn small" aria-expanded={expanded} onclick={() => (expanded = !expanded)}>
          {expanded ? messageTexts().showFewer : messageTexts().showAll(num(live.value.items.length, language.lang))}
        </button>
      </div>
    {/if}
    <p class="small muted body">{t().common.shown(num(rows.length, language.lang), num(live.value.total, language.lang))}</p>
  {:else if live.value}<Empty icon="mail" title={only ? notifyTexts().noneSuch : notifyTexts().none}>{#if !only}{notifyTexts().noneMore}{/if}</Empty>
  {:else if !live.error}<Loading />{/if}
</section>
{#if gone}
  <Ask title={notifyTexts().forgetTitle(visible(gone.recipient, 40))} word={t().vms.forget} danger run={() => send('DELETE', path('notify', 'messages', gone!.id)).then(() => live.soon())} onclose={() => (gone = null)}><p>{notifyTexts().forgetAsk}</p></Ask>
{/if}

<style>
  /* Names can be broken anywhere; a long subject leaves them one letter otherwise. */
  @media (min-width: 641px) { .to { min-width: 14ch; } }
</style>
