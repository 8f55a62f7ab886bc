<script lang="ts">
  // The rules that say which events are sent to which recipients.
  import { path, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { editedNames, eventName, eventTypes, words, type Recipient, type Rule } from '../../lib/notify';
  import { visible } from '../../lib/text';
  import Ask from '../forms/Ask.svelte';
  import Do from '../forms/Do.svelte';
  import Empty from '../tables/Empty.svelte';
  import Icon from '../common/Icon.svelte';
  import Name from '../common/Name.svelte';
  import { notifyTexts } from '../../texts/notify';
  let { items, recipients, revisions, again }: { items: Rule[]; recipients: Recipient[]; revisions: Record<string, number>; again: () => void } = $props();
  interface Form { id: string; events: string[]; special: string; recipients: string[]; from: string; to: string; by: string; owners: string; nodes: string; days: string }
  let form = $state<Form | null>(null);
  let known = $state(false);
  let revision = 0; // from when the form was opened, so that saving does not overwrite a later change
  let original: Rule | undefined;
  let gone = $state.raw<Rule | null>(null);
  function edit(r?: Rule) {
    known = !!r;
    original = r;
    revision = r ? (revisions[`rules/${r.id}`] ?? 0) : 0;
    const [from = '', to = ''] = (r?.hours ?? '').split('-');
    form = {
      id: r?.id ?? '', events: r?.events.filter((e) => eventTypes.includes(e)) ?? ['incident', 'problem'], special: r?.events.filter((e) => !eventTypes.includes(e)).join(', ') ?? '',
      recipients: r?.recipients ?? recipients.slice(0, 1).map((x) => x.id), from, to, by: r?.by?.join(', ') ?? '', owners: r?.owners?.join(', ') ?? '', nodes: r?.nodes?.join(', ') ?? '', days: r?.days ?? '',
    };
  }
  async function save(key: string) {
    if (!form) return;
    const f = form;
    const rule: Omit<Rule, 'id'> = { events: [...f.events, ...words(f.special)], recipients: f.recipients };
    for (const k of ['by', 'owners', 'nodes'] as const) if (f[k].trim()) rule[k] = editedNames(f[k], original?.[k] ?? []);
    if (f.days.trim()) rule.days = f.days.trim();
    if (f.from || f.to) rule.hours = `${f.from}-${f.to}`;
    await send('PUT', path('notify', 'rules', f.id.trim()), rule, { key, revision, create: !known });
    again();
  }
  const only = (r: Rule) => [
    ...(r.days ? [visible(r.days, 30)] : []), ...(r.hours ? [notifyTexts().between(visible(r.hours, 20))] : []), ...(r.owners?.length ? [`${t().vms.owner}: ${r.owners.map((x) => visible(x, 40)).join(', ')}`] : []),
    ...(r.nodes?.length ? [`${t().vms.node}: ${r.nodes.map((x) => visible(x, 40)).join(', ')}`] : []), ...(r.by?.length ? [notifyTexts().setBy(r.by.map((x) => visible(x, 40)).join(', '))] : []),
  ];
</script>

<section class="panel" data-rules={items.length}>
  <header><h2>{notifyTexts().rules}</h2><Do scope="admin" why={recipients.length ? '' : notifyTexts().recipientFirst} onclick={() => edit()}><Icon name="plus" />{notifyTexts().addRule}</Do></header>
  {#if items.length}
    <div class="scroll"><table class="cards">
      <thead><tr><th>{t().access.name}</th><th>{notifyTexts().to}</th><th>{notifyTexts().of}</th><th>{notifyTexts().only}</th><th><span class="sr">{t().common.actions}</span></th></tr></thead>
      <tbody>{#each items as r (r.id)}
        <tr>
          <td data-label={t().access.name}><strong><Name text={r.id} max={40} /></strong></td>
          <td data-label={notifyTexts().to}><span>{#each r.recipients as x, i (x)}{i ? ', ' : ''}<Name text={x} max={40} />{/each}</span></td>
          <td data-label={notifyTexts().of}><span class="events">{#each r.events as e (e)}<span class="badge">{eventName(e)}</span>{/each}{#if r.warning}<span class="warn small"><Name text={r.warning} max={300} /></span>{/if}</span></td>
          <td data-label={notifyTexts().only}><span class="small">{#each only(r) as x (x)}<bdi>{x}</bdi><br />{:else}<span class="muted">{notifyTexts().always}</span>{/each}</span></td>
          <td class="actions">
            <Do look="small" scope="admin" label={`${t().common.edit} ${r.id}`} onclick={() => edit(r)}><Icon name="edit" />{t().common.edit}</Do>
            <Do look="small" scope="admin" label={`${t().common.delete} ${r.id}`} onclick={() => (gone = r)}><Icon name="trash" />{t().common.delete}</Do>
          </td>
        </tr>
      {/each}</tbody>
    </table></div>
  {:else}<Empty icon="list" title={notifyTexts().noRules}>{notifyTexts().noRulesMore}</Empty>{/if}
</section>
{#if form}
  <Ask title={known ? visible(form.id, 40) : notifyTexts().addRule} word={t().common.save} run={save} onclose={() => (form = null)}>
    {#if !known}<div class="field"><label for="r-id">{t().access.name}</label><input id="r-id" type="text" maxlength="64" autocomplete="off" placeholder="night" bind:value={form.id} /><span class="hint">{notifyTexts().idHint}</span></div>{/if}
    <fieldset class="field"><legend class="label">{notifyTexts().to}</legend><div class="checks">{#each recipients as r (r.id)}<label class="check"><input type="checkbox" bind:group={form.recipients} value={r.id} /><Name text={r.id} max={40} /></label>{/each}</div></fieldset>
    <fieldset class="field"><legend class="label">{notifyTexts().of}</legend><div class="checks">{#each eventTypes as e (e)}<label class="check"><input type="checkbox" bind:group={form.events} value={e} />{eventName(e)}</label>{/each}</div></fieldset>
    <fieldset class="field"><legend class="label">{notifyTexts().hours}</legend><div class="row"><input type="time" aria-label={notifyTexts().from} bind:value={form.from} /> – <input type="time" aria-label={notifyTexts().until} bind:value={form.to} /></div><span class="hint">{notifyTexts().hoursHint}</span></fieldset>
    <details open={!!(form.special || form.days || form.owners || form.nodes || form.by)}>
      <summary>{notifyTexts().conditions}</summary>
      <div class="stack more">
        <div class="field"><label for="r-special">{notifyTexts().special}</label><input id="r-special" type="text" class="mono" maxlength="2000" placeholder="incident:mail, block_set:abuse" bind:value={form.special} /><span class="hint">{notifyTexts().specialHint}</span></div>
        <div class="field"><label for="r-days">{notifyTexts().days}</label><input id="r-days" type="text" class="mono" maxlength="27" placeholder="mon-fri" bind:value={form.days} /><span class="hint">{notifyTexts().daysHint}</span></div>
        <div class="field"><label for="r-owners">{t().vms.owner}</label><input id="r-owners" type="text" maxlength="2000" bind:value={form.owners} /></div>
        <div class="field"><label for="r-nodes">{t().vms.node}</label><input id="r-nodes" type="text" maxlength="2000" bind:value={form.nodes} /></div>
        <div class="field"><label for="r-by">{notifyTexts().by}</label><input id="r-by" type="text" class="mono" maxlength="2000" placeholder="user, token:billing" bind:value={form.by} /></div>
      </div>
    </details>
  </Ask>
{:else if gone}
  <Ask title={t().common.deleteTitle(visible(gone.id, 40))} word={t().common.delete} danger run={() => send('DELETE', path('notify', 'rules', gone!.id)).then(again)} onclose={() => (gone = null)}><p>{notifyTexts().deleteRule}</p></Ask>
{/if}

<style>
  .events { display: flex; flex-wrap: wrap; gap: 4px; }
  .checks { display: grid; grid-template-columns: repeat(auto-fit, minmax(min(100%, 200px), 1fr)); gap: 8px 14px; padding: 4px 0; }
  .row input { width: auto; min-height: 34px; padding: 5px 10px; border: 1px solid var(--line-strong); border-radius: 6px; background: var(--bg); color: var(--text); font: inherit; }
  summary { cursor: pointer; font-weight: 600; }
  .more { padding-top: 10px; }
</style>
