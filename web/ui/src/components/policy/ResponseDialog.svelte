<script lang="ts">
  // Says in plain words what the steps of a response do and when they end, and starts them.
  import { alarm } from '../../lib/alarm.svelte';
  import { path, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { kindName } from '../../lib/incidents';
  import { nameOf, stepText } from '../../lib/policies';
  import { block, subjectOf } from '../../lib/respond';
  import { visible } from '../../lib/text';
  import type { PolicyResponse } from '../../lib/types';
  import { ui } from '../../lib/ui.svelte';
  import { network } from '../../texts/network';
  import { response } from '../../texts/response';
  import Ask from '../forms/Ask.svelte';
  let { response: a, onclose }: { response: PolicyResponse; onclose: () => void } = $props();
  const name = $derived(visible(nameOf(a), 40));
  const onTrial = $derived(a.state === 'acting' && !!a.on_trial);
  const acts = $derived(a.state === 'acting' && !onTrial && !a.waiting);
  const origin = $derived(response()[originOf(a)](visible(a.policy, 40)));
  function originOf({ taken, recommended }: PolicyResponse) {
    if (onTrial) return 'onTrial';
    if (acts) return taken ? 'acts' : 'waits';
    return recommended ? 'recommended' : 'own';
  }
  /** To how many more VMs of a network this user may give a gate. */
  const limit = $derived((a.gate_limit ?? 0) - (a.gated ?? 0));
  async function start(key: string) {
    const { incident, plan } = a;
    const text = t().policies.accepted(name);
    await send('POST', path('answers', incident, 'start'), undefined, { key, query: { plan } });
    alarm.proposals = alarm.proposals.filter((p) => p.incident !== incident);
    ui.say(text);
  }
</script>

<Ask
  title="{kindName(a.kind)}: {name}"
  word={onTrial ? response().endTrial : response().start}
  scope="operator"
  why={acts ? origin : ''}
  run={start}
  {onclose}
>
  <p>{origin}</p>
  {#if acts && a.why}<p class="small muted"><bdi>{visible(a.why, 200)}</bdi></p>{/if}
  <ol class="stack">
    {#each a.steps as s, i (i)}
      <li data-step={s.kind}>
        <strong><bdi>{stepText(s)}</bdi></strong>
        <p>{response().effects[s.kind] ?? ''}</p>
      </li>
    {/each}
  </ol>
  {#if a.network}
    <p data-network>{a.waiting ? network().waiting(a.waiting) : network().each(a.vms ?? 0)}</p>
    {#if !acts && (a.waiting ?? a.vms ?? 0) > limit}<p class="warn">{network().limit(limit)}</p>{/if}
  {/if}
  <p data-ends>{response().ends(a.lasts ?? '')}</p>
  {#if !a.network}
    <div><button type="button" class="btn small" onclick={() => void block(subjectOf(a))}>{response().other}</button></div>
  {/if}
</Ask>

<style>
  ol {
    gap: 8px;
  }
  li {
    padding: 10px 12px;
    border: 1px solid var(--line);
    border-radius: 6px;
  }
</style>
