<script lang="ts">
  // Links between the pages that share an entry of the menu.
  import { language } from '../../lib/i18n.svelte';
  import { entryOf, pagesOf, title, type Nav } from '../../lib/pages';
  import { fleet } from '../../lib/state.svelte';
  import { num } from '../../lib/text';
  let { page }: { page: Nav } = $props();
  const pages = $derived(pagesOf(entryOf(page)));
  const bans = $derived(fleet.status?.counts.active_bans);
</script>

{#if pages.length > 1}
  <nav aria-label={title(entryOf(page))}>
    {#each pages as p (p.nav)}
      <a href={p.to} title={title(p.nav)} aria-current={p.nav === page ? 'page' : undefined}>
        {title(p.nav, pages.length > 4 ? 'short' : undefined)}{#if p.nav === 'bans' && bans}{' '}<span class="small num" data-ban-count>{num(bans, language.lang)}</span>{/if}
      </a>
    {/each}
  </nav>
{/if}

<style>
  nav { display: flex; overflow-x: auto; gap: 2px; margin-bottom: 14px; }
  a { padding: 5px 11px; border: 1px solid transparent; border-radius: 6px; color: var(--muted); font-weight: 550; }
  a { white-space: nowrap; outline-offset: -2px; }
  a:hover { color: var(--text); text-decoration: none; }
  a[aria-current] { background: var(--surface); border-color: var(--line); color: var(--text); }
  @media (max-width: 640px) { nav { gap: 0; } a { padding-inline: 5px; font-size: .86rem; } }
</style>
