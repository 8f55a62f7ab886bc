<script lang="ts">
  // The latest events. The list is updated at most once a second, so that people can read it.
  import { eventText } from '../lib/eventText';
  import { newest } from '../lib/news';
  import { t } from '../lib/i18n.svelte';
  import { Gradual } from '../lib/gradual.svelte';
  import { fleet } from '../lib/state.svelte';
  import { who } from '../lib/who';
  import Icon from './Icon.svelte';
  import Name from './Name.svelte';
  import Time from './Time.svelte';
  let paused = $state.raw<typeof fleet.feed | null>(null);
  const feed = new Gradual(() => newest(paused ?? fleet.feed).slice(0, 40), (e) => e.n, { pace: 1_000, first: 12 });
</script>

<section class="panel">
  <header>
    <h2>{t().feed.title}</h2>
    <button type="button" class="btn quiet small" aria-pressed={paused !== null} onclick={() => (paused = paused ? null : fleet.feed)}>{paused ? t().feed.goOn : t().feed.pause}</button>
  </header>
  {#if feed.rows.length}
    <ol class="feed">
      {#each feed.rows as e (e.n)}
        {@const x = eventText(e)}
        <li>
          <span class={x.look}><Icon name={x.icon} /></span>
          <div class="grow"><a href={x.to || '/'}><Name text={x.what} max={40} /></a> {x.text}{#if x.detail}{' '}<bdi class="muted">{x.detail}</bdi>{/if}
            <div class="small muted"><Time at={e.at} relative />{#if e.actor}{' '}· <Name text={who(e.actor)} max={30} />{/if}</div></div>
        </li>
      {/each}
    </ol>
  {:else}
    <p class="muted body">{t().feed.empty}</p>
  {/if}
</section>

<style>
  .feed { max-height: 560px; overflow-y: auto; }
  li { display: flex; gap: 10px; padding: 7px 14px; border-bottom: 1px solid var(--line); content-visibility: auto; contain-intrinsic-block-size: auto 53px; }
  li:last-child { border-bottom: 0; }
  li > span { margin-top: 2px; }
</style>
