<script lang="ts">
  // A table of reports, and the nodes whose reports are missing in it.
  import Icon from '../../components/common/Icon.svelte';
  import Name from '../../components/common/Name.svelte';
  import Time from '../../components/common/Time.svelte';
  import { Gradual } from '../../lib/gradual.svelte';
  import { language, t } from '../../lib/i18n.svelte';
  import { kindName } from '../../lib/incidents';
  import { href } from '../../lib/router.svelte';
  import { labelled, num } from '../../lib/text';
  import type { Case, ReportList } from '../../lib/types';
  import Result from './Result.svelte';
  import { reportTexts } from './texts';
  /** inCase: the table is on the page of this case, and leaves out the kind, the VM and the result that the page already states. */
  let { list, inCase }: { list: ReportList; inCase?: Case } = $props();
  const addsResult = (r: ReportList['items'][number]) => r.urgent || r.result !== inCase?.check;
  const withResults = $derived(list.items.some(addsResult));
  const texts = $derived(reportTexts());
  const shown = new Gradual(() => list.items, (r) => r.id);
</script>

{#if list.silent.length}<div class="body"><p class="notice warn"><Icon name="warn" /><span>{texts.silent} <Name text={list.silent.map((s) => s.node).join(', ')} max={300} /></span></p></div>{/if}
{#if list.items.length}
  <div class="scroll"><table class="cards">
    <thead><tr><th>{texts.one}</th>{#if withResults}<th>{texts.result}</th>{/if}<th>{texts.address}</th><th>{texts.sender}</th><th>{texts.received}</th></tr></thead>
    <tbody>{#each shown.rows as r (r.id)}
      <tr data-report={r.id}>
        {#if inCase}<td data-label={texts.one}><a href={href('reports', r.id)}><Name text={r.subject || r.id} /></a></td>
        {:else}<td data-label={texts.one}><span><a href={href('reports', r.id)}><strong>{kindName(`report_${r.kind}`)}</strong></a>{#if r.subject}<br /><span class="small muted"><Name text={r.subject} /></span>{/if}</span></td>{/if}
        {#if withResults}<td data-label={texts.result}><span>{#if r.urgent}<span class="badge bad">{texts.urgent}</span> {/if}<Result of={r.result} />{#if r.why && r.why !== inCase?.why}<br /><span class="small muted" lang="en"><Name text={r.why} max={120} /></span>{/if}</span></td>{/if}
        <td data-label={texts.address}><span><Name text={r.address ?? '–'} mono />{#if r.vm && !inCase}<br /><a href={href('vms', r.vm)}><Name text={labelled(r.name || r.vm, r.label)} max={40} /></a>{/if}</span></td>
        <td data-label={texts.sender}><Name text={r.sender ?? '–'} max={40} /></td>
        <td data-label={texts.received}><Time at={r.received} relative /></td>
      </tr>
    {/each}</tbody>
  </table></div>
  {#if !inCase || list.total > list.items.length}<p class="small muted body">{t().common.shown(num(list.items.length, language.lang), num(list.total, language.lang))}</p>{/if}
{/if}
