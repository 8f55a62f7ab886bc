<script lang="ts">
  import { path, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { Paged } from '../../lib/paged.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { visible } from '../../lib/text';
  import type { Scope, User } from '../../lib/types';
  import { accessTexts } from '../../texts/access';
  import { consequences } from '../../texts/consequences';
  import Ask from '../forms/Ask.svelte';
  import DeleteUser from './DeleteUser.svelte';
  import Do from '../forms/Do.svelte';
  import Empty from '../tables/Empty.svelte';
  import Icon from '../common/Icon.svelte';
  import ListPanel from '../tables/ListPanel.svelte';
  import Name from '../common/Name.svelte';
  import ScopeField from './ScopeField.svelte';
  import Time from '../common/Time.svelte';
  import Unconfirmed from './Unconfirmed.svelte';
  import { who } from '../../lib/who';
  const list = new Paged<User>('/v1/users', 100, () => fleet.rev.access);
  void list.load({});
  let edit = $state.raw<{ user: User | null } | null>(null);
  let gone = $state.raw<User | null>(null);
  let name = $state('');
  let scope = $state<Scope>('viewer');
  let password = $state('');
  let change = $state(false);
  let lost = $state.raw<User | null>(null);
  /** Only a new password ends the requirement to choose one. */
  const mustChange = $derived(!!edit?.user?.change_password && !password);
  async function save() {
    const u = edit?.user;
    const body = { ...(!u || u.scope !== scope ? { scope } : {}), ...(password ? { password } : {}), ...(change ? { change_password: true } : {}) };
    await send('PUT', path('users', u ? u.name : name.trim()), body, u ? { revision: u.revision } : { create: true });
    list.soon();
  }
</script>

<ListPanel {list} title={t().access.users}>
  {#snippet actions()}<Do scope="admin" onclick={() => { name = password = ''; scope = 'viewer'; change = true; edit = { user: null }; }}><Icon name="plus" />{t().access.addUser}</Do>{/snippet}
  {#snippet empty()}<Empty icon="user" title={t().access.noUsers}>{accessTexts().noUsersMore}</Empty>{/snippet}
  <thead><tr><th>{t().access.name}</th><th>{t().user.scope}</th><th>{t().access.lastLogin}</th><th>{t().codes.title}</th><th>{t().access.created}</th><th>{accessTexts().changedBy}</th><th><span class="sr">{t().common.actions}</span></th></tr></thead>
  <tbody>{#each list.items as u (u.name)}<tr><td data-label={t().access.name}><strong><Name text={u.name} /></strong>{#if u.unconfirmed}<Unconfirmed noun="user" name={u.name} />{/if}</td><td data-label={t().user.scope}><span class="badge">{u.scope}</span></td><td data-label={t().access.lastLogin}>{#if u.last_login}<span><Time at={u.last_login} relative /> <Name text={u.last_from ?? ''} max={40} /></span>{:else}–{/if}</td><td data-label={t().codes.title}>{#if u.codes_since}<Do look="small" scope="admin" label={`${t().codes.reset} ${u.name}`} onclick={() => (lost = u)}>{t().codes.reset}</Do>{:else}–{/if}</td><td data-label={t().access.created}><Time at={u.created_at} /></td><td data-label={accessTexts().changedBy}><Name text={who(u.actor)} max={30} /></td>
    <td class="actions"><Do look="small" scope="admin" label={`${t().common.edit} ${u.name}`} onclick={() => { password = ''; scope = u.scope; change = !!u.change_password; edit = { user: u }; }}><Icon name="edit" />{t().common.edit}</Do><Do look="small" scope="admin" label={`${t().common.delete} ${u.name}`} onclick={() => (gone = u)}><Icon name="trash" />{t().common.delete}</Do></td></tr>{/each}</tbody>
</ListPanel>
{#if edit}
  <Ask title={edit.user ? visible(edit.user.name, 40) : t().access.addUser} word={t().common.save} run={save} onclose={() => (edit = null)}>
    {#if edit.user}<input type="text" autocomplete="username" value={edit.user.name} hidden readonly />{:else}<div class="field"><label for="u-name">{t().access.name}</label><input id="u-name" type="text" maxlength="64" autocomplete="username" bind:value={name} /></div>{/if}
    <ScopeField bind:scope />
    <div class="field"><label for="u-pw">{t().access.new}</label><input id="u-pw" data-field="password" type="password" autocomplete="new-password" maxlength="1024" bind:value={password} /><span class="hint">{edit.user ? accessTexts().keepPassword : t().access.passwordHint}</span></div>
    <label class="check"><input id="u-change" type="checkbox" disabled={mustChange} bind:checked={() => change || mustChange, (v) => (change = v)} />{accessTexts().mustChange}</label>
    {#if mustChange}<p class="small muted">{accessTexts().staysRequired}</p>{/if}
    {#if edit.user}<p>{consequences().userSessions}</p>{/if}
  </Ask>
{:else if lost}
  <Ask title={t().codes.resetOf(visible(lost.name, 40))} word={t().codes.reset} danger run={() => send('DELETE', path('users', lost!.name, 'codes')).then(() => list.soon())} onclose={() => (lost = null)}><p>{accessTexts().resetCodes}</p></Ask>
{:else if gone}
  <DeleteUser name={gone.name} ondeleted={() => list.soon()} onclose={() => (gone = null)} />
{/if}
