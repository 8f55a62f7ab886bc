<script lang="ts">
  // A list of events, each as a sentence, the latest first, with a heading for each day.
  import Icon from '../../components/common/Icon.svelte';
  import More from '../../components/tables/More.svelte';
  import Name from '../../components/common/Name.svelte';
  import Problem from '../../components/common/Problem.svelte';
  import Unbroken from '../../components/common/Unbroken.svelte';
  import { language, own } from '../../lib/i18n.svelte';
  import type { Listed } from '../../lib/paged.svelte';
  import { clockTime, dayOf, utc } from '../../lib/time';
  import type { Moment } from '../../lib/types';
  import { en } from './en';
  import { gapSentences } from './lists';
  import { authorOf, sentenceOf } from './sentence';
  import { SUBJECT } from './subject';
  /** withGaps: the times for which lists are not known are named even before the last page. */
  let { list, withGaps = false }: { list: Listed<Moment>; withGaps?: boolean } = $props();
  const x = $derived(own(en));
  const day = (m: Moment | undefined) => (m ? dayOf(m.at, language.lang) : '');
</script>

{#snippet words(text: string, to: string)}{#if to && text.length > 1}<a class="what" href={to}><Unbroken {text} /></a>{:else}<Unbroken {text} />{/if}{/snippet}

{#if list.error}<div class="body"><Problem error={list.error} /></div>{/if}
{#if list.items.length}
  <ol data-moments={list.items.length}>
    {#each list.items as m, i (m.id)}
      {@const s = sentenceOf(m)}
      {@const [before = '', after = ''] = s.text.split(SUBJECT)}
      {#if day(m) !== day(list.items[i - 1])}<li class="day"><h3>{day(m)}</h3></li>{/if}
      <li data-moment={m.type}>
        <time datetime={m.at} class="num muted" title={utc(m.at)}>{clockTime(m.at, language.lang)}</time>
        <span class={s.look}><Icon name={s.icon} /></span>
        <div class="grow">
          {@render words(before, s.more)}<svelte:element this={s.to ? 'a' : 'span'} class="subject" href={s.to || undefined}><Name text={s.subject} max={50} /></svelte:element>{@render words(after, s.more)}
          {#if s.note}<q class="muted"><bdi><Unbroken text={s.note} /></bdi></q>{/if}
          <bdi class="author muted small">{authorOf(m)}</bdi>
        </div>
      </li>
    {/each}
  </ol>
{/if}
{#if list.next}<More {list} />
{:else if list.incomplete}<p class="muted body">{x.incomplete}</p>
{:else if list.loaded && !list.error && !list.items.length}<p class="muted body">{x.empty}</p>{/if}
{#if withGaps || !list.next}
  {#each gapSentences(list.listGaps) as gap, i (i)}<p class="muted gap" data-list-gap><Unbroken text={gap} /></p>{/each}
{/if}

<style>
  ol { padding: 6px 0; }
  li { display: flex; gap: 10px; padding: 5px 14px; align-items: baseline; content-visibility: auto; contain-intrinsic-block-size: auto 30px; }
  li:hover:not(.day) { background: var(--raised); }
  .day { padding-top: 12px; }
  .day h3 { color: var(--muted); }
  .subject { font-weight: 600; }
  .author { float: right; margin: 2px 0 0 10px; }
  .what { color: var(--text); }
  .body { padding: 14px; }
  .gap { padding: 0 14px 14px; }
  time { flex: none; }
  li:has(:global(.long)) { flex-wrap: wrap; row-gap: 0; }
  .grow:has(:global(.long)) { flex-basis: 340px; }
</style>
