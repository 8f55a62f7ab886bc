<script lang="ts">
  // A list of events, each as a sentence, the latest first, with a heading for each day.
  import Icon from '../../components/Icon.svelte';
  import More from '../../components/More.svelte';
  import Name from '../../components/Name.svelte';
  import Problem from '../../components/Problem.svelte';
  import { language, own } from '../../lib/i18n.svelte';
  import type { Paged } from '../../lib/paged.svelte';
  import { clockTime, dayOf, utc } from '../../lib/time';
  import type { Moment } from '../../lib/types';
  import { who } from '../../lib/who';
  import { en } from './en';
  import { sentenceOf } from './sentence';
  let { list }: { list: Paged<Moment> } = $props();
  const x = $derived(own(en));
  const day = (m: Moment | undefined) => (m ? dayOf(m.at, language.lang) : '');
</script>

{#if list.error}<div class="body"><Problem error={list.error} /></div>{/if}
{#if list.items.length}
  <ol data-moments={list.items.length}>
    {#each list.items as m, i (m.id)}
      {@const s = sentenceOf(m)}
      {#if day(m) !== day(list.items[i - 1])}<li class="day"><h3>{day(m)}</h3></li>{/if}
      <li data-moment={m.type}>
        <time datetime={m.at} class="num muted" title={utc(m.at)}>{clockTime(m.at, language.lang)}</time>
        <span class={s.look}><Icon name={s.icon} /></span>
        <div class="grow">
          {#if s.to}<a href={s.to}><Name text={s.subject} max={50} /></a>{:else}<strong><Name text={s.subject} max={50} /></strong>{/if}
          {#if s.more}<a class="what" href={s.more}>{s.text}</a>{:else}<bdi>{s.text}</bdi>{/if}
          {#if s.why}<bdi class="muted">({s.why})</bdi>{/if}
          {#if m.actor && m.type !== 'login' && !m.type.startsWith('vm_') && m.type !== 'problem' && m.type !== 'host'}<span class="muted small">{x.by(who(m.actor))}</span>{/if}
        </div>
      </li>
    {/each}
  </ol>
  <More {list} />
{:else if list.loaded && !list.error}<p class="muted body">{x.empty}</p>{/if}

<style>
  ol { padding: 6px 0; }
  li { display: flex; gap: 10px; padding: 5px 14px; align-items: baseline; content-visibility: auto; contain-intrinsic-block-size: auto 30px; }
  li:hover:not(.day) { background: var(--raised); }
  .day { padding-top: 12px; }
  .day h3 { color: var(--muted); }
  .what { color: var(--text); }
  .body { padding: 14px; }
  time { flex: none; }
</style>
