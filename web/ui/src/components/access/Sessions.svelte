<script lang="ts">
  import { path, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { Paged } from '../../lib/paged.svelte';
  import { fleet } from '../../lib/state.svelte';
  import type { Session } from '../../lib/types';
  import { ui } from '../../lib/ui.svelte';
  import Do from '../forms/Do.svelte';
  import ListPanel from '../tables/ListPanel.svelte';
  import Name from '../common/Name.svelte';
  import Time from '../common/Time.svelte';
  const list = new Paged<Session>('/v1/sessions', 100, () => fleet.rev.access);
  void list.load({});
  async function end(s: Session) {
    try {
      await send('DELETE', path('sessions', s.id));
      if (s.current) fleet.loggedOut();
      else list.soon();
    } catch (e) {
      ui.fail(e);
    }
  }
</script>

<ListPanel {list} title={fleet.sees('auditor') ? t().access.sessions : t().access.mySessions}>
  {#snippet empty()}<p class="muted body">{t().access.noSessions}</p>{/snippet}
  <thead><tr><th>{t().access.name}</th><th>{t().user.scope}</th><th>{t().access.from}</th><th>{t().access.since}</th><th>{t().access.used}</th><th>{t().access.expires}</th><th><span class="sr">{t().common.actions}</span></th></tr></thead>
  <tbody>{#each list.items as s (s.id)}<tr><td data-label={t().access.name}><span>{#if s.display_name}<strong><Name text={s.display_name} /></strong>{/if} <Name text={s.user} /> {#if s.current}<span class="badge ok">{t().access.current}</span>{/if}</span></td><td data-label={t().user.scope}><span class="badge">{s.scope}</span></td><td data-label={t().access.from} class="mono small"><Name text={s.from} /></td><td data-label={t().access.since}><Time at={s.created_at} relative /></td><td data-label={t().access.used}><Time at={s.last_used} relative /></td><td data-label={t().access.expires}><Time at={s.expires_at} relative /></td>
    <td class="actions"><Do look="small" scope={s.user === fleet.who?.session?.user ? 'metrics' : 'admin'} label={`${t().access.end} ${s.user} ${s.from}`} onclick={() => void end(s)}>{t().access.end}</Do></td></tr>{/each}</tbody>
</ListPanel>
