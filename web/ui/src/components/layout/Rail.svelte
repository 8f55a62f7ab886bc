<script lang="ts">
  import { alarm, severityOf } from '../../lib/alarm.svelte';
  import { countBlocks } from '../../lib/bans';
  import { language, t } from '../../lib/i18n.svelte';
  import { entryOf, menu, title, type Nav } from '../../lib/pages';
  import { fleet } from '../../lib/state.svelte';
  import { num } from '../../lib/text';
  import Dialog from '../forms/Dialog.svelte';
  import Icon from '../common/Icon.svelte';
  let { page }: { page: Nav } = $props();
  const current = $derived(entryOf(page));
  const allowed = $derived(menu());
  const first = $derived(allowed.length > 5 ? allowed.filter((p) => ['overview', 'incidents', 'blacklist', 'vms'].includes(p.nav)) : allowed);
  const rest = $derived(allowed.filter((p) => !first.includes(p)));
  let more = $state(false);
  const counts = $derived<Partial<Record<Nav, number>>>(fleet.status ? { vms: fleet.status.counts.vms, blacklist: countBlocks(fleet.status, false).active, nodes: fleet.status.counts.nodes } : {});
</script>

{#snippet incidents()}<span class="badge num {severityOf(alarm.open)}">{alarm.open.length}</span>{/snippet}

<nav class="rail" aria-label={t().nav.label}>
  {#each allowed as p (p.nav)}
    <a href={p.to} class:apart={p.nav === 'nodes'} aria-current={entryOf(p.nav) === current ? 'page' : undefined} title={title(p.nav)}>
      <Icon name={p.icon} /><span>{title(p.nav)}</span>
      {#if p.nav === 'incidents' && alarm.open.length}{@render incidents()}
      {:else if counts[p.nav]}<span class="count">{num(counts[p.nav]!, language.lang)}</span>{/if}
    </a>
  {/each}
  <p class="foot">{t().nav.keys}{#if fleet.status}<br />Palisade {fleet.status.version}{/if}</p>
</nav>

<nav class="bottom" aria-label={t().nav.label}>
  {#each first as p (p.nav)}
    <a href={p.to} aria-current={entryOf(p.nav) === current ? 'page' : undefined} title={title(p.nav)}><Icon name={p.icon} /><span>{title(p.nav, 'short')}</span>{#if p.nav === 'incidents' && alarm.open.length}{@render incidents()}{/if}</a>
  {/each}
  {#if rest.length}
    <button type="button" onclick={() => (more = true)} aria-haspopup="dialog" aria-current={rest.some((p) => entryOf(p.nav) === current) ? 'page' : undefined}><Icon name="more" />{t().nav.more}</button>
  {/if}
</nav>

{#if more}
  <Dialog title={t().nav.more} onclose={() => (more = false)}>
    <ul class="stack">
      {#each rest as p (p.nav)}
        <li><a class="btn" href={p.to} onclick={() => (more = false)}><Icon name={p.icon} />{title(p.nav)}</a></li>
      {/each}
    </ul>
  </Dialog>
{/if}

<style>
  .badge { margin-left: auto; padding: 1px 7px; }
  .apart { margin-top: 14px; } /* the pages from here on are about running the fleet */
  .bottom a { position: relative; }
  .bottom .badge { position: absolute; top: 2px; left: calc(50% + 8px); padding: 0 5px; }
  li .btn { width: 100%; justify-content: flex-start; }
</style>
