<script lang="ts">
  // The blocks that start or end next.
  import { dueKey, dueName } from '../../lib/due';
  import { language, t } from '../../lib/i18n.svelte';
  import { watchRenewals } from '../../lib/renewals';
  import { wordsFor } from '../../lib/restriction';
  import { href } from '../../lib/router.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { visible } from '../../lib/text';
  import { withWeekday } from '../../lib/time';
  import Unbroken from '../common/Unbroken.svelte';
  const renews = watchRenewals();
  const due = $derived(fleet.due.filter((d) => d.what !== 'unconfirmed' && !renews(d.block)));
</script>

{#if due.length}
  <section class="panel">
    <header><h2>{t().due.title}</h2><a href="/blacklist/schedule" class="small">{t().common.all}</a></header>
    <ul>
      {#each due.slice(0, 5) as d (dueKey(d))}
        {@const sentence = wordsFor(d.block)[d.what === 'start' ? 'scheduled' : 'lasts']}
        <li><a href={href('blacklist', d.block.id)}><bdi><Unbroken text={sentence(visible(dueName(d), 40), withWeekday(d.at, language.lang))} /></bdi></a></li>
      {/each}
    </ul>
  </section>
{/if}

<style>
  li { padding: 7px 14px; border-bottom: 1px solid var(--line); }
  li:last-child { border-bottom: 0; }
  li a { color: inherit; }
</style>
