<script lang="ts">
  // Confirms a case. Staff can correct its kind, and choose the URLs that the customer is shown.
  import { untrack } from 'svelte';
  import Ask from '../../components/forms/Ask.svelte';
  import Name from '../../components/common/Name.svelte';
  import { path, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { kindName, reported, type IncidentDetails } from '../../lib/incidents';
  import { reportTexts } from './texts';
  type Props = { incident: IncidentDetails; urls: string[]; confirmed: boolean; onchange: () => void; onclose: () => void };
  let { incident, urls, confirmed, onchange, onclose }: Props = $props();
  const texts = $derived(reportTexts());
  const restricted = $derived(incident.kind === 'report_child_abuse');
  const kinds = reported.filter((k) => k !== 'report_child_abuse');
  let kind = $state(untrack(() => incident.kind));
  let chosen = $state(untrack(() => [...urls]));
  let typed = $state('');
  function run(key: string) {
    const offered = urls.length > 0 || typed.trim() !== ''; // otherwise a later report may still supply a URL
    const body = { kind: kind.replace('report_', ''), urls: offered ? [...chosen, typed.trim()].filter(Boolean) : undefined };
    return send('POST', path('incidents', incident.id, 'confirm'), restricted ? undefined : body, { key }).then(onchange);
  }
</script>

<Ask
  title={confirmed ? texts.editUrls : texts.confirmTitle}
  word={confirmed ? t().common.save : texts.confirm}
  scope={restricted ? 'admin' : 'operator'}
  {run}
  {onclose}
>
  {#if !confirmed}<p>{texts.confirmAsk}</p>{/if}
  {#if !confirmed && incident.case?.address_source}<p>{texts.byBilling}</p>{/if}
  {#if !restricted}
    <div class="field">
      <label for="c-kind">{t().incidents.kind}</label>
      <select id="c-kind" disabled={confirmed} bind:value={kind}>
        {#each kinds as k (k)}<option value={k}>{kindName(k)}</option>{/each}
      </select>
    </div>
    {#if urls.length}<p>{texts.shownUrls}</p>{/if}
    {#each urls as url (url)}
      <label class="check"><input type="checkbox" value={url} bind:group={chosen} /><Name text={url} max={500} mono /></label>
    {/each}
    <div class="field">
      <label for="c-url">{texts.addUrl}</label>
      <input id="c-url" type="text" class="mono" maxlength="500" autocomplete="off" bind:value={typed} />
      <span class="hint">{texts.addUrlHint}</span>
    </div>
  {/if}
</Ask>
