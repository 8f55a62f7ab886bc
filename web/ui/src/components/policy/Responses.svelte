<script lang="ts">
  // The responses of policies to incidents, the newest first.
  import { accountTitle } from '../../lib/accountNames.svelte';
  import { get, path, send } from '../../lib/api';
  import { language, t } from '../../lib/i18n.svelte';
  import { kindName } from '../../lib/incidents';
  import { Live } from '../../lib/live.svelte';
  import { nameOf, stepText } from '../../lib/policies';
  import { href } from '../../lib/router.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { num, portText, visible } from '../../lib/text';
  import { network } from '../../texts/network';
  import Ask from '../forms/Ask.svelte';
  import Do from '../forms/Do.svelte';
  import Empty from '../tables/Empty.svelte';
  import Name from '../common/Name.svelte';
  import Time from '../common/Time.svelte';
  import Deadline from './Deadline.svelte';
  import type { PolicyResponse } from '../../lib/types';
  import { who } from '../../lib/who';
  const live = new Live((signal) => get<{ items: PolicyResponse[] }>('/v1/answers', undefined, { signal }), { since: () => fleet.rev.objects });
  const all = $derived((live.value?.items ?? []).filter((a) => a.state !== 'proposed'));
  const page = 50;
  let maxRows = $state(page);
  let stop = $state.raw<PolicyResponse | null>(null);
  const looks = { proposed: 'warn', acting: 'accent', over: 'ok', stopped: '', refused: 'warn', outdated: '' } as const;
</script>

<section class="panel" data-answers={all.length}>
  <header><h2>{t().policies.done}</h2></header>
  {#if all.length}
    <div class="scroll"><table class="cards">
      <thead><tr><th>{t().incidents.one}</th><th>{t().vms.columns.name}</th><th>{t().policies.policy}</th><th>{t().incidents.state}</th><th>{t().policies.what}</th><th>{t().incidents.began}</th><th><span class="sr">{t().common.actions}</span></th></tr></thead>
      <tbody>{#each all.slice(0, maxRows) as a (a.incident)}
        <tr>
          <td data-label={t().incidents.one}><a href={href('incidents', a.incident)}>{kindName(a.kind)}</a></td>
          <td data-label={t().vms.columns.name}><a href={a.network ? href('incidents', a.incident) : a.vm ? href('vms', a.vm) : href('accounts', a.account ?? '')}><Name text={a.vm || a.network ? nameOf(a) : accountTitle(a.account ?? '') || nameOf(a)} max={a.vm ? 40 : 80} /></a></td>
          <td data-label={t().policies.policy}><Name text={a.policy} max={40} /></td>
          <td data-label={t().incidents.state}><span><span class="badge {looks[a.state]}">{t().policies.states[a.state]}</span>{#if a.by}{' '}<span class="small muted"><Name text={who(a.by)} max={40} /></span>{/if}<Deadline response={a} />{#if a.why}<br /><span class="small muted"><Name text={a.why} max={160} /></span>{/if}</span></td>
          <td data-label={t().policies.what}><span>{#each a.blocks ?? [] as b (b)}<a href={href('blacklist', b)}>{b}</a> {:else}{#if a.network}{network().gates(a.gated ?? 0, a.vms ?? 0)}{:else if !a.syn_proxy && !a.in_force}–{/if}{/each}{#if a.syn_proxy}{t().policies.steps['synproxy']} {a.syn_proxy.map(portText).join(', ')} {/if}{#each a.in_force ?? [] as s (s.kind + s.parameter)}<bdi>{stepText(s)}</bdi> {/each}</span></td>
          <td data-label={t().incidents.began}><Time at={a.since} relative /></td>
          <td class="actions">{#if a.state === 'acting'}<Do look="small" label={`${t().policies.stop} ${visible(nameOf(a), 40)}`} onclick={() => (stop = a)}>{t().policies.stop}</Do>{/if}</td>
        </tr>
      {/each}</tbody>
    </table></div>
    <div class="row body small muted">{t().common.shown(num(Math.min(maxRows, all.length), language.lang), num(all.length, language.lang))}{#if all.length > maxRows}<button type="button" class="btn small" onclick={() => (maxRows += page)}>{t().common.more}</button>{/if}</div>
  {:else if live.value}<Empty icon="shield" title={t().policies.nothingDone} />{/if}
</section>
{#if stop}
  {@const a = stop}
  <Ask title={t().policies.stopTitle(visible(nameOf(a), 40))} word={t().policies.stop} scope="operator" run={(key) => send('POST', path('answers', a.incident, 'decline'), undefined, { key }).then(() => live.soon())} onclose={() => (stop = null)}><p>{a.network ? network().stop : t().policies.stopAsk}</p></Ask>
{/if}
