<script lang="ts">
  // The answer to "is it online, and why not?" for a VM or an account, with a button for each block.
  import { alarm, severityOf } from '../../lib/alarm.svelte';
  import { get } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { kindName } from '../../lib/incidents';
  import { later } from '../../lib/later';
  import { Live } from '../../lib/live.svelte';
  import { isAutomatic } from '../../lib/restriction';
  import { href } from '../../lib/router.svelte';
  import { sentence } from '../../lib/said';
  import { fleet } from '../../lib/state.svelte';
  import { oneLine } from '../../lib/text';
  import type { Block, Cause, RestrictionDetails } from '../../lib/types';
  import { causeClause, causeText, endText, headlineOf, lookOf } from '../../lib/verdict';
  import { who } from '../../lib/who';
  import Icon from '../common/Icon.svelte';
  import Later from '../common/Later.svelte';
  import Lift from '../unblock/Lift.svelte';
  import Loading from '../common/Loading.svelte';
  import Name from '../common/Name.svelte';
  import Mitigate from '../policy/Mitigate.svelte';
  import Problem from '../common/Problem.svelte';
  import TargetName from './TargetName.svelte';
  import Time from '../common/Time.svelte';
  let { subject, blocks, otherReasons = false, gone = false, banners = true }: {
    subject: { vm: string } | { account: string };
    /** Its blocks, for their notes and authors. */
    blocks: Block[];
    /** It has blocks that the user may not read. */
    otherReasons?: boolean | undefined;
    /** The VM was deleted. */
    gone?: boolean;
    /** Whether active incidents are listed above the answer. An incident's own page does not repeat them. */
    banners?: boolean;
  } = $props();
  const key = $derived(JSON.stringify(subject));
  // No event says that a node has confirmed a block.
  const live = new Live((signal) => get<{ details: RestrictionDetails }>('/v1/restriction', subject, { signal }), {
    of: () => key, since: () => fleet.rev.vms + fleet.rev.blocks + fleet.rev.objects + fleet.rev.protected, everyMs: 4000,
  });
  const d = $derived(live.value?.details);
  const causes = $derived(d ? [...d.active, ...d.planned] : []);
  let maxLines = $state(6);
  const incidents = $derived('vm' in subject ? (alarm.byVM.get(subject.vm) ?? []) : alarm.open.filter((i) => i.owner === subject.account));
  // A VM's page shows an incident with a proposal as that proposal.
  const listed = $derived(banners ? incidents.filter((i) => 'account' in subject || !alarm.proposed.has(i.id)) : []);
  const blockLook = $derived(d ? lookOf(d, otherReasons) : '');
  // Being online is not good news during an incident, so the green tick is left out.
  const look = $derived(blockLook === 'ok' && incidents.length ? '' : blockLook);
  const isSubject = (c: Cause) => ('vm' in subject ? c.target.vm === subject.vm : c.target.account === subject.account);
  const ids = (some: Cause[]) => some.map((c) => c.block).join(' ');
  /** Whether the lines must say what each block does: it is certain, and the headline does not tell them apart. */
  const withEffects = $derived(!!d && d.state !== 'uncertain' && d.state !== 'not_enforced' && (d.active.length > 1 || d.state === 'stopped'));
</script>

{#each listed.slice(0, 3) as i (i.id)}
  <div class="notice {severityOf([i])}" data-active-incident={i.kind}>
    <Icon name="siren" />
    <div class="grow"><p class="incident">
      {#if 'account' in subject && i.vm}<Name text={i.name || i.vm} max={40} />:{/if}
      <a href={href('incidents', i.id)}><strong>{t().verdict.incident(kindName(i.kind))}</strong></a>
      {t().incidents.began} <Time at={i.began} relative />
    </p>{#if i.gated || i.on_trial}<Later load={later.incidentStatus} incident={i} />{/if}</div>
    {#if !i.case && !alarm.proposed.has(i.id)}<Mitigate incident={i} />{/if}
  </div>
{/each}
{#if listed.length > 3}<a href="/incidents?state=open">{t().needs.more(listed.length - 3)}</a>{/if}
{#if live.error}<Problem error={live.error} again={() => live.soon()} />{:else if !d}<Loading />{/if}
{#if d}
  <section class={causes.length ? 'panel' : 'summary'} data-verdict={d.state} aria-label={t().verdict.title}>
    <h2 data-headline data-state={d.state} data-running={d.running} data-active={ids(d.active)} data-planned={ids(d.planned)}>
      <span class={look} data-look={look}><Icon name={look === 'ok' ? 'check' : look === 'blocked' ? 'ban' : look ? 'warn' : 'info'} /></span>
      {headlineOf(d, gone ? 'goneVM' : 'vm' in subject ? 'vm' : 'account', otherReasons)}
    </h2>
    {#each causes.slice(0, maxLines) as c, i (`${c.block} ${i < d.active.length}`)}
      {@const planned = i >= d.active.length}
      {@const block = blocks.find((b) => b.id === c.block)}
      <div class="row" data-cause={planned ? 'planned' : 'active'}>
        <div class="grow">
          <p>
            {#if !isSubject(c) && (planned || c.source !== 'all_vms')}<TargetName target={c.target} name={block?.vm_name} />:{/if}
            {#if withEffects && !planned}{sentence(causeClause(c, d))}{/if}
            <a href={c.incident ? href('incidents', c.incident) : href('blacklist', c.block)}>{causeText(c, planned)}</a>
          </p>
          <p class="small muted">
            {endText(c)}
            {#if block && !isAutomatic(block)}{t().verdict.setBy(who(block.actor))} {#if block.note}<q><Name text={oneLine(block.note)} max={120} /></q>{/if}{/if}
          </p>
        </div>
        {#if c.source === 'all_vms'}<Later load={later.addExemption} block={{ id: c.block, effect: c.effect, reason: c.reason }} {subject} />
        {:else}<Lift id={c.block} shape={c.effect.shape} reason={c.reason} target={c.target} state={planned && !c.returns ? 'pending' : 'active'} subject={'vm' in subject ? subject.vm : ''} />{/if}
      </div>
    {/each}
    {#if causes.length > maxLines}<p><button type="button" class="btn small" onclick={() => (maxLines = Infinity)}>{t().common.more}</button></p>
    {:else if d.more}<p>{t().needs.more(d.more)}</p>{/if}
    {#if otherReasons}<p>{t().vms.otherReasons}</p>{/if}
    {#if d.anti_spoofing}<p class="small muted">{t().verdict.antiSpoofing(d.anti_spoofing, d.vms)}</p>{/if}
  </section>
{/if}

<style>
  .panel { padding: 14px; }
  .summary h2 { font-size: 1.07rem; font-weight: 500; }
  section { display: flex; flex-direction: column; gap: 8px; }
  h2 { display: flex; gap: 8px; font-size: 1.15rem; }
  @media (min-width: 641px) { section > :not(h2) { margin-left: 27px; } }
  .row + .row { border-top: 1px solid var(--line); padding-top: 8px; }
  .notice { flex-wrap: wrap; }
  .incident strong { font-size: 1.15rem; margin-right: 6px; }
  .grow { flex-basis: 220px; }
  p :global(a) { color: inherit; text-decoration: underline; text-decoration-color: var(--line-strong); text-underline-offset: 3px; }
</style>
