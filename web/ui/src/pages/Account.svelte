<script lang="ts">
  // One account: its VMs, apps and blocks, and until when it can't be blocked for the reason unpaid.
  import Restriction from '../components/Restriction.svelte';
  import BlockState from '../components/BlockState.svelte';
  import Do from '../components/Do.svelte';
  import Icon from '../components/Icon.svelte';
  import Later from '../components/Later.svelte';
  import Lift from '../components/Lift.svelte';
  import Loading from '../components/Loading.svelte';
  import Name from '../components/Name.svelte';
  import Problem from '../components/Problem.svelte';
  import Time from '../components/Time.svelte';
  import Ask from '../components/Ask.svelte';
  import { ApiError, get, path, send } from '../lib/api';
  import { serviceHref } from '../lib/services';
  import { t } from '../lib/i18n.svelte';
  import { Live } from '../lib/live.svelte';
  import { later } from '../lib/later';
  import { href } from '../lib/router.svelte';
  import { fleet } from '../lib/state.svelte';
  import { fromField, toField } from '../lib/time';
  import type { Account, Block, Page, VM } from '../lib/types';
  import { ui } from '../lib/ui.svelte';
  let { id }: { id: string } = $props();
  const live = new Live(async (signal) => {
    const holds = (state: string) => get<Page<Block>>('/v1/blocks', { account: id, state, limit: 200 }, { signal });
    const [account, vms, active, pending] = await Promise.all([
      get<Account>(path('accounts', id), undefined, { signal }).catch((e: ApiError) => { if (e.status === 404) return null; throw e; }),
      get<Page<VM>>('/v1/vms', { owner: id, limit: 200 }, { signal }),
      holds('active'),
      holds('pending'),
    ]);
    return { account, vms, holds: [...active.items, ...pending.items] };
  }, { of: () => id, since: () => fleet.rev.blocks + fleet.rev.vms });
  const error = $derived(live.error);
  const a = $derived(live.value?.account ?? null);
  const vms = $derived(live.value?.vms ?? { items: [], next: null });
  const holds = $derived(live.value?.holds ?? []);
  const billing = $derived(fleet.who?.scope === 'billing');
  let edit = $state(false);
  let note = $state('');
  let until = $state('');
  let seen: Account | null = null; // the account as it was when the form was opened; the page may have read it again since
  function open() {
    seen = a;
    note = a?.note ?? '';
    until = a?.do_not_block_until ? toField(new Date(a.do_not_block_until)) : '';
    edit = true;
  }
  async function save(key: string) {
    const original = seen?.do_not_block_until;
    const at = original && toField(new Date(original)) === until ? original : fromField(until);
    await send<Account>('PUT', path('accounts', id), { ...(billing ? {} : { note }), ...(at ? { do_not_block_until: at } : {}) }, { key, ...(seen?.revision ? { revision: seen.revision } : {}) });
    live.soon();
  }
</script>

<div class="page">
  <div class="title"><h1><Icon name="user" /><Name text={id} />{#if a?.restriction}<Restriction of={a.restriction} />{/if}</h1>
    <Do scope={fleet.blockScope} onclick={open}><Icon name="edit" />{t().common.edit}</Do>
    <Do look="main" scope={fleet.blockScope} onclick={() => ui.openBlock({ account: id }, id)}><Icon name="ban" />{t().block.open}</Do></div>
  {#if error}<Problem {error} again={() => live.soon()} />{/if}
  {#if !live.value}{#if !error}<Loading />{/if}
  {:else}
    {#if a?.do_not_block_until || a?.note}<section class="panel"><dl class="facts body">{#if a.do_not_block_until}<dt>{t().vms.doNotBlock}</dt><dd><Time at={a.do_not_block_until} /> (<Time at={a.do_not_block_until} relative />)</dd>{/if}{#if a.note}<dt>{t().block.note}</dt><dd><Name text={a.note} max={4096} lines /></dd>{/if}</dl></section>{/if}
    {#if a?.other_reasons}<p class="notice warn"><Icon name="ban" /><span>{t().vms.otherReasons}</span></p>{/if}
    {#if holds.length}
      <section class="panel"><header><h2>{t().accounts.holds}</h2></header>
        <ul>{#each holds as b (b.id)}<li class="row"><a href={href('blacklist', b.id)}>{b.id}</a><BlockState block={b} /><span class="grow">{t().reasons[b.reason] ?? b.reason} · {t().kinds[b.kind]}</span><Lift id={b.id} reason={b.reason} state={b.state} small /></li>{/each}</ul></section>
    {/if}
    <section class="panel"><header><h2>{t().nav.vms} <span class="badge num">{vms.total ?? vms.items.length}{vms.next && vms.total === undefined ? '+' : ''}</span></h2><a class="small" href="/vms?owner={encodeURIComponent(id)}">{t().common.all}</a></header>
      {#if vms.items.length}<ul>{#each vms.items as v (v.id)}<li class="row"><a class="grow" href={href('vms', v.id)}><Name text={v.name || v.id} /></a><Restriction of={v.restriction} brief /><span class="badge">{t().vmStates[v.state]}</span><Name text={v.node} max={24} /></li>{/each}</ul>
      {:else}<p class="muted body">{t().accounts.noVMs}</p>{/if}</section>
    {#if a?.services?.length}
      <section class="panel"><header><h2>{t().accounts.services} <span class="badge num">{a.services.length}</span></h2></header>
        <ul>{#each a.services as s (s.kind + s.name)}<li class="row"><a class="grow" href={serviceHref(s.kind, s.name)}><Name text={s.name} /></a><span class="muted small"><Name text={s.hosts?.join(', ') ?? ''} max={80} /></span></li>{/each}</ul></section>
    {/if}
    {#if fleet.sees('viewer')}<Later load={later.moments} account={id} />{/if}
    {#if edit}
      <Ask title={t().common.edit} word={t().common.save} scope={fleet.blockScope} run={save} onclose={() => (edit = false)}>
        {#if !billing}<div class="field"><label for="a-note">{t().block.note}</label><textarea id="a-note" rows="3" maxlength="4096" bind:value={note}></textarea></div>{/if}
        {#if billing || fleet.sees('admin')}<div class="field"><label for="a-until">{t().vms.doNotBlock}</label><input id="a-until" type="datetime-local" bind:value={until} /><span class="hint">{t().vms.doNotBlockHint}</span></div>{/if}
      </Ask>
    {/if}
  {/if}
</div>

<style>
  li { padding: 7px 14px; border-bottom: 1px solid var(--line); }
  li:last-child { border-bottom: 0; }
</style>
