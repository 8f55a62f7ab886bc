<script lang="ts">
  // The list of exemptions, with buttons that change and end them. All pages that show exemptions use it.
  import type { Snippet } from 'svelte';
  import Ask from '../../components/forms/Ask.svelte';
  import Do from '../../components/forms/Do.svelte';
  import Loading from '../../components/common/Loading.svelte';
  import More from '../../components/tables/More.svelte';
  import Name from '../../components/common/Name.svelte';
  import Partly from '../../components/tables/Partly.svelte';
  import Problem from '../../components/common/Problem.svelte';
  import TargetName from '../../components/blocks/TargetName.svelte';
  import { path } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { Paged } from '../../lib/paged.svelte';
  import { Searched } from '../../lib/searched.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { oneLine } from '../../lib/text';
  import type { Exemption } from '../../lib/types';
  import { who } from '../../lib/who';
  import BlockLinks from './BlockLinks.svelte';
  import { exemptionCells } from './cells';
  import ChangeDialog from './ChangeDialog.svelte';
  import { causeText, endText, subjectName } from './describe';
  import { exemptionTexts } from './texts';
  import { write } from './write';
  interface Props {
    /** The filter of GET /v1/exemptions: a vm, an account, a prefix, a block or a search. */
    of: Record<string, string>;
    title?: string;
    /** Shown instead of an empty list. */
    empty?: Snippet;
  }
  let { of, title, empty }: Props = $props();
  const texts = $derived(exemptionTexts());
  const found = new Paged<Exemption>(
    '/v1/exemptions',
    100,
    () => fleet.rev.objects + fleet.rev.blocks + fleet.rev.protected + fleet.rev.vms,
  );
  const list = new Searched(found, exemptionCells);
  const filter = $derived(JSON.stringify(of)); // a parent that reads its data again passes an equal filter
  const load = () => void list.load(JSON.parse(filter) as Props['of']);
  $effect(load);
  let changing = $state.raw<Exemption | null>(null);
  let ending = $state.raw<Exemption | null>(null);
  const end = ({ id, revision }: Exemption, key: string) => write('DELETE', path('exemptions', id), undefined, { key, revision });
</script>

{#if list.error}
  <Problem error={list.error} again={load} />
{:else if list.items.length}
  <section class="panel" data-exemptions={list.items.length}>
    {#if title !== ''}<header><h2>{title ?? texts.title}</h2></header>{/if}
    <div class="scroll">
      <table class="cards">
        <thead>
          <tr>
            <th>{texts.subject}</th><th>{texts.from}</th><th>{t().blocks.until}</th><th>{t().blocks.actor}</th>
            <th><span class="sr">{t().common.actions}</span></th>
          </tr>
        </thead>
        <tbody>
          {#each list.items as e (e.id)}
            {@const scope = e.source === 'grant' ? 'operator' : 'admin'}
            <tr>
              <td data-label={texts.subject}><TargetName target={e.subject} name={e.vm_name} /></td>
              <td data-label={texts.from}>
                <div>
                  <Name text={causeText(e)} max={200} />
                  {#if e.blocks}<p class="small muted"><BlockLinks label={texts.frees} ids={e.blocks} /></p>{/if}
                  {#if e.still_applies}<p class="small warn"><BlockLinks label={texts.stillApplies} ids={e.still_applies} /></p>{/if}
                </div>
              </td>
              <td data-label={t().blocks.until}>{endText(e)}</td>
              <td data-label={t().blocks.actor}>
                <div>
                  <Name text={who(e.actor)} />
                  {#if e.note}<p class="small muted"><Name text={oneLine(e.note)} max={120} /></p>{/if}
                </div>
              </td>
              <td class="actions">
                {#if fleet.isSupport}
                  <!-- This role can neither end an exemption nor open the settings. -->
                {:else if e.source === 'protection'}
                  <a class="btn small" href="/settings?section=protected">{t().nav.settings}</a>
                {:else if e.source === 'policy'}
                  <a class="btn small" href="/policies">{t().policies.policy} <Name text={e.policy ?? ''} max={24} /></a>
                {:else}
                  {#if e.source === 'grant'}
                    <Do look="small" label="{texts.change}: {subjectName(e)}" onclick={() => (changing = e)}>{t().blocks.times}</Do>
                  {/if}
                  <Do look="small" {scope} label="{texts.end}: {subjectName(e)}" onclick={() => (ending = e)}>{texts.endShort}</Do>
                {/if}
              </td>
            </tr>
          {/each}
        </tbody>
      </table>
    </div>
    {#if list.next}<More {list} />{/if}
  </section>
{:else if list.loaded}
  {@render empty?.()}
{:else if empty}
  <Loading />
{/if}
<Partly {list} />
{#if changing}<ChangeDialog exemption={changing} onclose={() => (changing = null)} />{/if}
{#if ending}
  <Ask title={texts.end} word={texts.end} danger scope="operator" run={(key: string) => end(ending!, key)} onclose={() => (ending = null)}>
    <p><strong><Name text={subjectName(ending)} /></strong> · <Name text={causeText(ending)} max={200} /></p>
    <p>
      {#if ending.blocks}<BlockLinks label={texts.returning} ids={ending.blocks} />{:else}{texts.nothingReturns}{/if}
    </p>
  </Ask>
{/if}
