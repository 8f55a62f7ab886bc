<script lang="ts">
  // The gateways that deliver e-mail and SMS.
  import { FormError, path, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import type { Gateway } from '../../lib/notify';
  import { visible } from '../../lib/text';
  import Ask from '../forms/Ask.svelte';
  import Do from '../forms/Do.svelte';
  import Empty from '../tables/Empty.svelte';
  import Icon from '../common/Icon.svelte';
  import Name from '../common/Name.svelte';
  import { gatewayTexts } from './gatewayTexts';
  import { mailServerOf, noMailServer } from './mailServer';
  import { checkedURL } from './checkedURL';
  import MailServerFields from './MailServerFields.svelte';
  import { notifyTexts } from '../../texts/notify';
  let { items, revisions, again }: { items: Gateway[]; revisions: Record<string, number>; again: () => void } = $props();
  let form = $state<Gateway | null>(null);
  let known = $state(false);
  let revision = 0; // from when the form was opened, so that saving does not overwrite a later change
  let gone = $state.raw<Gateway | null>(null);
  let asFields = $state(true);
  let server = $state(noMailServer());
  const web = $derived(!asFields && /^https?:/.test(form?.url ?? ''));
  const mail = $derived(asFields || /^smtp/.test(form?.url.trim() ?? ''));
  const texts = $derived(gatewayTexts());
  function edit(g?: Gateway) {
    known = !!g;
    revision = g ? (revisions[`gateways/${g.id}`] ?? 0) : 0;
    form = g ? { ...g } : { id: '', url: '', from: '' };
    const stored = mailServerOf(form.url);
    asFields = !g || !!stored;
    server = stored ?? noMailServer();
  }
  /** The API keeps a hidden password only if the URL comes back exactly as it was shown. */
  function urlOfFields(shown: string): string {
    const stored = mailServerOf(shown);
    if (JSON.stringify(stored) === JSON.stringify(server)) return shown;
    if (stored?.password && stored.password === server.password) throw new FormError(texts.passwordAgain, 'password');
    return checkedURL(server);
  }
  async function save(key: string) {
    if (!form) return;
    const body: Record<string, string | number | boolean> = { url: asFields ? urlOfFields(form.url) : form.url.trim() };
    if (form.from?.trim()) body['from'] = form.from.trim();
    if (web && form.body?.trim()) body['body'] = form.body.trim();
    if (web && form.bearer?.trim()) body['bearer'] = form.bearer.trim();
    if (web && form.expect?.trim()) body['expect'] = form.expect.trim();
    if (form.plain && /^smpp:/i.test(String(body['url']))) body['plain'] = true;
    if (mail && form.oauth?.trim()) body['oauth'] = form.oauth.trim();
    if ((mail || web) && form.max_connections) body['max_connections'] = form.max_connections;
    await send('PUT', path('notify', 'gateways', form.id.trim()), body, { key, revision, create: !known });
    again();
  }
</script>

<section class="panel" data-gateways={items.length}>
  <header><h2>{notifyTexts().gateways}</h2><Do scope="admin" onclick={() => edit()}><Icon name="plus" />{notifyTexts().addGateway}</Do></header>
  {#if items.length}
    <div class="scroll"><table class="cards">
      <thead><tr><th>{t().access.name}</th><th>URL</th><th>{notifyTexts().sender}</th><th><span class="sr">{t().common.actions}</span></th></tr></thead>
      <tbody>{#each items as g (g.id)}
        <tr>
          <td data-label={t().access.name}><strong><Name text={g.id} max={40} /></strong></td>
          <td data-label="URL"><span><Icon name={/^smtp/.test(g.url) ? 'mail' : 'phone'} /> <Name text={g.url} max={100} mono /></span></td>
          <td data-label={notifyTexts().sender}>{#if g.from}<Name text={g.from} max={60} />{:else}–{/if}</td>
          <td class="actions">
            <Do look="small" scope="admin" label={`${t().common.edit} ${g.id}`} onclick={() => edit(g)}><Icon name="edit" />{t().common.edit}</Do>
            <Do look="small" scope="admin" label={`${t().common.delete} ${g.id}`} onclick={() => (gone = g)}><Icon name="trash" />{t().common.delete}</Do>
          </td>
        </tr>
      {/each}</tbody>
    </table></div>
  {:else}<Empty icon="mail" title={notifyTexts().noGateways}>{notifyTexts().noGatewaysMore}</Empty>{/if}
</section>
{#if form}
  <Ask title={known ? visible(form.id, 40) : notifyTexts().addGateway} word={t().common.save} run={save} onclose={() => (form = null)}>
    {#if !known}<div class="field"><label for="g-id">{t().access.name}</label><input id="g-id" type="text" maxlength="64" autocomplete="off" placeholder="mail" bind:value={form.id} /><span class="hint">{notifyTexts().idHint}</span></div>{/if}
    <div class="seg" role="radiogroup" aria-label={notifyTexts().channel}>
      <label><input id="g-as-fields" type="radio" name="g-type" value={true} bind:group={asFields} /><span>{texts.host}</span></label>
      <label><input id="g-as-url" type="radio" name="g-type" value={false} bind:group={asFields} /><span>{texts.otherURL}</span></label>
    </div>
    {#if asFields}<MailServerFields bind:server />{:else}
      <div class="field"><label for="g-url">URL</label><input id="g-url" type="text" class="mono" maxlength="2000" autocomplete="off" spellcheck="false" bind:value={form.url} /><span class="hint">{notifyTexts().urlHint}</span></div>
      <ul class="small muted">{#each notifyTexts().urls as [url, what] (url)}<li><code>{url}</code> {what}</li>{/each}</ul>
    {/if}
    <div class="field"><label for="g-from">{notifyTexts().sender}</label><input id="g-from" type="text" maxlength="255" autocomplete="off" placeholder="palisade@example.com" bind:value={form.from} /></div>
    {#if mail}
      <div class="field">
        <label for="g-oauth">{texts.oauth}</label>
        <textarea id="g-oauth" class="mono" rows="2" autocomplete="off" spellcheck="false" bind:value={form.oauth}></textarea>
        <span class="hint">{texts.oauthHint}</span>
      </div>
    {/if}
    {#if mail || web}
      <div class="field">
        <label for="g-connections">{texts.connections}</label>
        <input id="g-connections" data-field="max_connections" type="number" min="1" max="200" placeholder="3" bind:value={form.max_connections} />
      </div>
    {/if}
    {#if web}
      <div class="field">
        <label for="g-bearer">{texts.bearer}</label>
        <input id="g-bearer" type="text" class="mono" autocomplete="off" spellcheck="false" bind:value={form.bearer} />
      </div>
      <div class="field"><label for="g-body">{notifyTexts().body}</label><input id="g-body" type="text" class="mono" maxlength="2000" autocomplete="off" bind:value={form.body} /><span class="hint">{notifyTexts().bodyHint}</span></div>
      <div class="field"><label for="g-expect">{notifyTexts().expect}</label><input id="g-expect" type="text" class="mono" maxlength="255" autocomplete="off" placeholder="OK" bind:value={form.expect} /></div>
    {/if}
  </Ask>
{:else if gone}
  <Ask title={t().common.deleteTitle(visible(gone.id, 40))} word={t().common.delete} danger run={() => send('DELETE', path('notify', 'gateways', gone!.id)).then(again)} onclose={() => (gone = null)}><p>{notifyTexts().deleteGateway}</p></Ask>
{/if}
