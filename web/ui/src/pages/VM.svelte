<script lang="ts">
  // One VM: where it runs, which blocks apply to it and why, and where it was before.
  import AccountName from '../components/accounts/AccountName.svelte';
  import Later from '../components/common/Later.svelte';
  import Ask from '../components/forms/Ask.svelte';
  import AssignedAddresses from '../components/vms/AssignedAddresses.svelte';
  import Do from '../components/forms/Do.svelte';
  import IncidentsPanel from '../components/incidents/IncidentsPanel.svelte';
  import Icon from '../components/common/Icon.svelte';
  import Loading from '../components/common/Loading.svelte';
  import Migration from '../components/vms/Migration.svelte';
  import Name from '../components/common/Name.svelte';
  import NodeName from '../components/nodes/NodeName.svelte';
  import NotCutOff from '../components/blocks/NotCutOff.svelte';
  import PageHeader from '../components/layout/PageHeader.svelte';
  import Proposals from '../components/policy/Proposals.svelte';
  import Problem from '../components/common/Problem.svelte';
  import Tenancies from '../components/accounts/Tenancies.svelte';
  import Restriction from '../components/blocks/Restriction.svelte';
  import StillBlocked from '../components/unblock/StillBlocked.svelte';
  import Time from '../components/common/Time.svelte';
  import TrafficPanel from '../components/traffic/TrafficPanel.svelte';
  import Verdict from '../components/blocks/Verdict.svelte';
  import Unbroken from '../components/common/Unbroken.svelte';
  import { get, path, send } from '../lib/api';
  import { t } from '../lib/i18n.svelte';
  import { Live } from '../lib/live.svelte';
  import { later } from '../lib/later';
  import { reasonOf } from '../lib/restriction';
  import { href, router } from '../lib/router.svelte';
  import { fleet } from '../lib/state.svelte';
  import { bytes, portText, short, visible, vmTitle } from '../lib/text';
  import type { Explanation, VM } from '../lib/types';
  import { pageIsAbout, ui } from '../lib/ui.svelte';
  let { id }: { id: string } = $props();
  const live = new Live((signal) => get<VM>(path('vms', id), undefined, { signal }), {
    of: () => id, since: () => fleet.rev.vms + fleet.rev.blocks, everyMs: 4000, // no event says that its node has confirmed a block
  });
  const explained = new Live(async (signal) => (fleet.sees('viewer') ? get<Explanation>('/v1/explain', { vm: id }, { signal }) : null), {
    of: () => id, since: () => fleet.rev.vms + fleet.rev.blocks + fleet.rev.protected,
  });
  const vm = $derived(live.value);
  const why = $derived(explained.value);
  pageIsAbout(() => vm && { target: { vm: vm.id }, label: vmTitle(vm) });
  const code = $derived(vm?.restriction.why_code ? { why_code: vm.restriction.why_code } : {});
  const error = $derived(live.error ?? explained.error);
  const forAll = $derived(vm?.details?.allvms?.blocks ?? []);
  const notClosed = $derived(forAll.find((b) => b.not_in_force)?.not_in_force);
  /** How many addresses the header shows. If there are more, the details list them. */
  const keyAddresses = 2;
  let edit = $state(false);
  const look = $derived(vm ? { running: 'plain', migrating: 'move', stopped: '', declared: '', lost: 'warn', gone: 'warn' }[vm.state] : '');
  let forget = $state(false);
  let technical = $state(false);
  let move = $state(false);
  const runs = $derived(vm?.state === 'running' || vm?.state === 'migrating');
  async function forgetIt(key: string) {
    await send('DELETE', path('vms', id), undefined, { key });
    ui.say(t().vms.forgotten(visible(vm?.name || id, 60)));
    router.go('/vms');
  }

  const unenforceable = $derived(vm?.devices?.filter((d) => !d.enforceable) ?? []);
  const deviceNames = (devices: { name: string }[]) => visible(devices.map((d) => d.name).join(', '), 200);
</script>

<div class="page">
  {#if error && !vm}<Problem {error} again={() => live.soon()} />{/if}
  {#if !vm}{#if !error}<Loading />{/if}
  {:else}
    <PageHeader list="vms">
      {#snippet name()}
        <Name text={vmTitle(vm)} /> <span class="badge {look}">{t().vmStates[vm.state]}</span>
        {#if vm.restriction.level !== 'none' || vm.restriction.not_lifted || vm.restriction.verdict === 'planned'}<Restriction of={vm.restriction} />{/if}
      {/snippet}
      {#snippet actions()}
        <Do look="main" scope={fleet.blockScope} label={t().vms.blockOne(visible(vmTitle(vm), 60))} onclick={() => ui.blockSubject()}>
          <Icon name="ban" />{t().block.open}
        </Do>
        <Do scope={fleet.blockScope} onclick={() => (edit = true)}><Icon name="edit" />{t().common.edit}</Do>
        {#if vm.state === 'running' && vm.node}<Do scope="operator" onclick={() => (move = true)}><Icon name="move" />{t().links.move}</Do>{/if}
        {#if fleet.sees('viewer')}<a class="btn" href="/explain?src={encodeURIComponent(vm.id)}"><Icon name="route" />{t().explain.open}</a>{/if}
        {#if !runs}<Do onclick={() => (forget = true)}><Icon name="trash" />{t().vms.forget}</Do>{/if}
      {/snippet}
      {#snippet facts()}
        <div><dt>{t().vms.owner}</dt><dd>{#if vm.owner}<a href={href('accounts', vm.owner)}><AccountName id={vm.owner} label={vm.owner_label} /></a>{:else}–{/if}</dd></div>
        <div><dt>{t().vms.node}</dt><dd>{#if vm.node}<NodeName id={vm.node} />{:else}–{/if}{#if vm.destination}{' '}<span class="move"><Icon name="move" /> <Name text={vm.destination} /></span>{/if}</dd></div>
        <div><dt>{t().vms.columns.addresses}</dt><dd class="mono"><Unbroken text={vm.addresses.slice(0, keyAddresses).map(short).join(', ') || '–'} />{#if vm.addresses.length > keyAddresses}{' '}+{vm.addresses.length - keyAddresses}{/if}</dd></div>
      {/snippet}
      <Proposals vm={vm.id} />
      <Verdict subject={{ vm: vm.id }} blocks={[...(vm.holds ?? []), ...(vm.pending ?? [])]} otherReasons={vm.other_reasons} gone={vm.state === 'gone'} />
    </PageHeader>
    {#if error}<Problem {error} />{/if}
    {#if vm.restriction.not_in_force}<NotCutOff vms={[{ vm: vm.id, name: vm.name, node: vm.node, why: vm.restriction.not_in_force, ...(vm.restriction.not_lifted ? {} : code) }]} block={vm.restriction.level === 'full' ? null : { shape: vm.restriction.only_protects ? 'gate' : 'ports' }} />{/if}
    {#if vm.restriction.not_lifted}<StillBlocked vms={[{ vm: vm.id, name: vm.name, node: vm.node, why: vm.restriction.not_lifted, ...code }]} />{/if}
    {#if notClosed}<p class="notice warn"><Icon name="warn" /><bdi>{t().allVMs.notInForce(visible(notClosed, 200))}</bdi></p>{/if}
    {#if vm.owner_unconfirmed}<p class="notice warn"><Icon name="warn" /><span>{t().successors.unconfirmed}</span></p>{/if}
    {#if vm.state === 'gone'}<p class="notice warn" data-vm-gone><Icon name="warn" /><span>{t().vms.goneMore} {#if vm.gone_at}<Time at={vm.gone_at} relative />{/if}</span></p>{/if}
    {#if vm.nics.some((n) => !n.enforceable)}<p class="notice bad"><Icon name="warn" /><span>{t().vms.unenforceable(vm.nics.filter((n) => !n.enforceable).map((n) => n.tap || n.mac).join(', '))}</span></p>{/if}
    {#if unenforceable.length}<p class="notice bad"><Icon name="warn" /><bdi>{t().vms.devicesUnenforceable(deviceNames(unenforceable))}</bdi></p>{/if}
    {#if vm.devices?.length}<p class="notice"><Icon name="warn" /><bdi>{t().vms.devicesUncounted(deviceNames(vm.devices))}</bdi></p>{/if}
    {#if vm.state === 'lost'}<p class="notice warn"><Icon name="warn" /><span>{t().vms.lostMore}</span></p>{/if}
    {#if vm.sighting}<p class="notice"><Icon name="pulse" /><span>{t().vms.sighting(visible(vm.sighting.node), visible(vm.sighting.phase))} <Time at={vm.sighting.at} relative /></span></p>{/if}
    {#if fleet.sees('viewer')}<Later load={later.exemptions} of={{ vm: vm.id }} />{/if}
    <div class="split">
      <div class="stack">
        {#if fleet.sees('viewer')}<TrafficPanel vm={vm.id} active={vm.holds ?? []} />{/if}
        <Later load={later.days} of={{ vm: vm.id }} />
        {#if vm.migration}<Migration of={vm.migration} />{/if}
        {#if vm.details?.antispoof}<Later load={later.spoofing} vm={vm.id} detail={vm.details.antispoof} onchange={() => live.soon()} />{/if}
        {#if fleet.sees('viewer')}<Later load={later.moments} vm={vm.id} />
        {:else}<section class="panel">
          <header><h2>{t().vms.history}</h2></header>
          {#if vm.history?.length}
            <ol class="history">
              {#each vm.history as h, i (h.index + '-' + i)}
                <li><Icon name={h.type.includes('migrat') || h.type.includes('move') ? 'move' : 'vms'} /><span class="grow">{t().events[h.type] ?? h.type} {#if h.node}<NodeName id={h.node} max={30} />{/if}{#if h.destination}{' '}→ <NodeName id={h.destination} max={30} />{/if}</span><Time at={h.at} relative /></li>
              {/each}
            </ol>
          {:else}<p class="muted body">{t().vms.noHistory}</p>{/if}
        </section>{/if}
      </div>
      <div class="stack">
        <section class="panel">
          <header><h2>{t().vms.about}</h2></header>
          <div class="body">
            <dl class="facts">
              <dt>{t().vms.id}</dt><dd class="mono"><Name text={vm.id} max={120} /></dd>
              {#if vm.details?.billing}<Later load={later.services} {vm} />{/if}
              {#if vm.details?.owners?.vm.length}<dt>{t().past.vm}</dt><dd data-past="vm"><Tenancies of={vm.details.owners.vm} /></dd>{/if}
              {#if vm.details?.owners?.addresses.length}<dt>{t().past.addresses}</dt><dd data-past="addresses"><Tenancies of={vm.details.owners.addresses} /></dd>{/if}
              <dt>{t().vms.kind}</dt><dd>{vm.kind || '–'}</dd>
              {#if vm.addresses.length > keyAddresses}<dt>{t().vms.columns.addresses}</dt><dd class="mono"><Unbroken text={vm.addresses.slice(0, 40).map(short).join(', ') || '–'} />{#if vm.addresses.length > 40} +{vm.addresses.length - 40}{/if}</dd>{/if}
              <AssignedAddresses {vm} />
              {#if vm.source_guard !== 'inherit' || vm.guarded_source}
                <dt>{t().source.title}</dt>
                <dd>
                  {t().source.choices[vm.source_guard]}{#if vm.guarded_source}{' '}
                    {@const g = vm.guarded_source}
                    · <span class={g.macs && g.addresses ? '' : 'warn'}>{g.addresses && g.macs ? t().source.bound : g.macs ? t().source.macs : t().source.not}</span>
                    {#if g.why}<span class="small muted"><bdi>{visible(g.why, 200)}</bdi></span>{/if}
                    {#if g.dropped.packets}<span class="small">{t().source.dropped(g.dropped.packets)}</span>{/if}
                  {/if}
                </dd>
              {/if}
              {#if vm.syn_proxy}
                <dt>{t().policies.steps['synproxy']}</dt>
                <dd>{vm.syn_proxy.ports.map(portText).join(', ')}{#if vm.syn_proxy.why}{' '}· <span class="warn">{t().restriction.notYet}</span> <span class="small muted"><bdi>{visible(vm.syn_proxy.why, 200)}</bdi></span>{/if}</dd>
              {/if}
              {#each vm.details?.move?.links ?? [] as l (l.macs.join())}
                <dt>{t().links.home}</dt>
                <dd data-home={l.home}>
                  {l.bridge} · <NodeName id={l.home} /> <span class="small muted">{t().links.through} <Time at={l.since} relative />{#if l.delay_ms !== undefined}, {t().links.cost(l.delay_ms.toFixed(1))}{/if}{#if l.carried}, {bytes(l.carried.bytes)}{/if}</span><br />
                  <span class="small {l.spares.length ? '' : 'warn'}">{l.spares.length ? t().links.spares(l.spares.map((s) => visible(s, 30)).join(', ')) : t().links.alone}</span>
                  {#if l.clear_text}<br /><span class="small warn">{t().links.clearText}</span>{/if}
                  {#if l.second}<br /><span class="small">{t().links.second} <span class="mono"><Unbroken text={short(l.second)} /></span></span>{/if}
                  {#if l.why}<br /><span class="warn"><Icon name="warn" /> <bdi>{visible(l.why, 300)}</bdi></span>{/if}
                </dd>
              {/each}
              {#each vm.details?.move?.kept ?? [] as k (k.macs.join())}
                <dt>{t().links.home}</dt>
                <dd>{k.bridge} · <NodeName id={k.home} /> <span class="small muted">{t().links.kept}</span></dd>
              {/each}
              {#each vm.details?.move?.unlinked ?? [] as u (u.macs.join())}
                <dt>{t().links.home}</dt>
                <dd data-unlinked>
                  <span class={u.doubt ? 'warn' : ''}>{t().links.unlinked}</span> <span class="small muted"><bdi>{visible(u.why, 300)}</bdi></span>
                  {#if u.command}<br /><span class="small">{t().links.makeLink} <span class="mono">{u.command}</span></span>{/if}
                </dd>
              {/each}
              {#if vm.details?.move?.moved}
                {@const m = vm.details.move.moved}
                <dt>{t().links.moved}</dt>
                <dd data-moved={m.state}>
                  → <NodeName id={m.to} /> <Time at={m.began} relative />
                  {#if m.state === 'failed'}<span class="warn"><Icon name="warn" /> {t().links.moveFailed}</span> <span class="small muted"><bdi>{visible(m.why ?? '', 300)}</bdi></span>
                  {:else if m.silent}<span class="small warn">{t().links.stillSilent}</span>
                  {:else if m.silence_ms !== undefined}<span class="small muted">{t().links.silence((m.silence_ms / 1000).toFixed(1))}</span>{/if}
                  {#if m.phases.length}<br /><span class="small muted">{m.phases.map((p) => `${t().migration.phases[p.phase]} ${(p.after_ms / 1000).toFixed(1)} s`).join(' · ')}</span>{/if}
                </dd>
              {/if}
              {#if vm.details?.move?.stuck}
                <dt>{t().links.other}</dt>
                <dd data-stuck><span class="warn">{t().links.stuck}</span> <span class="small muted"><bdi>{visible(vm.details.move.stuck, 300)}</bdi></span></dd>
              {/if}
              {#each why?.guards ?? [] as g, i (i)}<dt>{t().protected.title}</dt><dd><bdi>{visible(g, 200)}</bdi></dd>{/each}
              {#if vm.do_not_block_until}<dt>{t().vms.doNotBlock}</dt><dd><Time at={vm.do_not_block_until} /></dd>{/if}
            </dl>
          </div>
        </section>
        {#if fleet.sees('viewer')}<Later load={later.filters} subject={{ vm: vm.id }} ofVM={vm.details?.peers?.blocks} />{/if}
        <Later load={later.allowances} of={{ vm: vm.id }} quotas={vm.details?.quota?.quotas ?? []} onchange={() => live.soon()} />
      </div>
    </div>
    {#if runs && fleet.sees('viewer')}<Later load={later.flows} vm={vm.id} />{/if}
    <details bind:open={technical}>
      <summary>{t().vms.technical}</summary>
      <div class="stack">
        {#if vm.nics.length}
          <div class="panel scroll">
            <table>
              <thead><tr><th>MAC</th><th>{t().vms.tap}</th><th>{t().vms.network}</th><th>{t().vms.columns.addresses}</th></tr></thead>
              <tbody>{#each vm.nics as n, i (n.mac + i)}<tr><td class="mono"><Unbroken text={n.mac || '–'} /></td><td class="mono"><Name text={n.tap || '–'} max={24} /></td><td>{#if !n.enforceable}<span class="badge bad"><Icon name="warn" />{n.network}</span>{:else}{n.network ?? '–'}{/if}</td><td class="mono"><Unbroken text={n.addresses.map(short).join(', ') || '–'} /></td></tr>{/each}</tbody>
            </table>
          </div>
        {/if}
        {#if technical && fleet.sees('viewer')}
          <IncidentsPanel vm={vm.id} />
          <Later load={later.drops} path={path('vms', vm.id, 'drops')} />
        {/if}
      </div>
    </details>
    {#if forget}<Ask title={t().vms.forgetTitle(visible(vmTitle(vm), 60))} word={t().vms.forget} scope="operator" run={forgetIt} onclose={() => (forget = false)}><p>{t().vms.forgetAsk}</p>{#if vm.holds?.length}<p>{t().vms.forgetBlocks} {#each vm.holds.slice(0, 8) as b, i (b.id)}{i ? ', ' : ''}<a href={href('blacklist', b.id)}>{reasonOf(b.reason)}</a>{/each}.</p>{/if}</Ask>{/if}
    {#if move}<Later load={later.moveVM} {vm} onclose={() => (move = false)} />{/if}
    {#if edit}<Later load={later.editVM} {vm} onclose={() => (edit = false)} ondone={() => { live.soon(); edit = false; }} />{/if}
  {/if}
</div>

<style>
  .history { max-height: 330px; overflow-y: auto; }
  .history li { display: flex; gap: 10px; padding: 7px 14px; border-bottom: 1px solid var(--line); align-items: baseline; }
  .history li:last-child { border-bottom: 0; }
  summary { color: var(--muted); cursor: pointer; }
  details > .stack { margin-top: 12px; }
</style>
