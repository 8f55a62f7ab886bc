<script lang="ts">
  // A problem, once for all nodes that have it: its name, what they have found, the advice, and a link to the page on which it is fixed.
  import type { Snippet } from 'svelte';
  import { language, t } from '../../lib/i18n.svelte';
  import { mayVisit, places, title } from '../../lib/pages';
  import { describe, linkOf, splitTexts, viewOf } from '../../lib/problemCodes';
  import type { ProblemGroup } from '../../lib/problems';
  import { href, router } from '../../lib/router.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { visible } from '../../lib/text';
  import { problemLineTexts } from '../../texts/problemLine';
  import Name from '../common/Name.svelte';
  import Need from '../overview/Need.svelte';
  import Said from '../common/Said.svelte';
  import Time from '../common/Time.svelte';
  /** acknowledgement says who has acknowledged it, and action is a further button. */
  const { group, acknowledgement = '', action }: { group: ProblemGroup; acknowledgement?: string; action?: Snippet } = $props();
  const namedNodes = 3;
  const max = 4000;
  const texts = $derived(problemLineTexts());
  const code = $derived(describe(group.code));
  const name = $derived(visible(code.name[language.lang], 100).replace(/^./, (first) => first.toUpperCase()));
  const nodes = $derived(group.reports.map((p) => p.node));
  const { findings, advice } = $derived(splitTexts(group));
  const translated = $derived(t().errors.own?.problems[group.code]);
  const since = $derived(group.reports.flatMap((p) => p.since ?? []).sort()[0]);
  const view = $derived(viewOf(group));
  const place = $derived(places.find((p) => p.to === view));
  const arrived = $derived(view === router.path);
  const linked = $derived(!arrived && mayVisit(place?.scope ?? 'viewer'));
  const severity = $derived(group.urgent ? 'bad' : 'warn');
</script>

{#snippet links(ids: string[])}
  {#each ids as id, i (id)}{i ? ', ' : ''}<a href={href('nodes', id)}><Name text={fleet.nodeName(id)} max={40} /></a>{/each}
{/snippet}

<Need icon="warn" look={acknowledgement ? 'muted' : severity} kind="problem">
  <div data-problem={group.code}>
    <strong>{name}</strong>
    <span class="small muted">
      {#if !code.fleet}{#if nodes.length > namedNodes}{texts.nodes(nodes.length)}{:else}{@render links(nodes)}{/if}{/if}
      {#if since}{code.fleet ? '' : '· '}<Time at={since} relative />{/if}
    </span>
    {#if findings.length === 1}<p class="small finding" lang="en"><Said text={findings[0]!.text} {max} /></p>{/if}
    <details class="small" open={arrived || router.path.startsWith('/nodes/')}>
      <summary class="muted">{texts.advice}</summary>
      {#if translated}<p data-cure>{translated}</p>{:else if advice}<p data-cure lang="en"><Said text={advice} {max} /></p>{/if}
      {#if findings.length > 1}
        {#each findings as f (f.text)}<p>{@render links(f.nodes)}: <span lang="en"><Said text={f.text} {max} /></span></p>{/each}
      {:else if code.fleet || nodes.length > namedNodes}<p class="muted">{texts.reportedBy} {@render links(nodes)}</p>{/if}
      <p class="muted"><code>{group.code}</code></p>
    </details>
    {#if acknowledgement}<p class="small muted">{acknowledgement}</p>{/if}
  </div>
  {#snippet buttons()}
    {#if linked}
      <a class="btn" href={linkOf(group)}>{texts.open(place ? title(place.nav) : visible(fleet.nodeName(nodes[0]!), 24))}</a>
    {/if}
    {@render action?.()}
  {/snippet}
</Need>

<style>
  summary {
    width: fit-content;
    padding-block: 3px;
    cursor: pointer;
  }
  p {
    max-width: 100ch;
    overflow-wrap: anywhere;
  }
  details p {
    margin-top: 4px;
  }
</style>
