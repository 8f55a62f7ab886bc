<script lang="ts">
  // Keyboard shortcuts that work on every page, and the dialog that lists them.
  import { t } from '../../lib/i18n.svelte';
  import { router } from '../../lib/router.svelte';
  import { features } from '../../lib/features';
  import { mayVisit, places, title } from '../../lib/pages';
  import { fleet } from '../../lib/state.svelte';
  import { ui, whyNot } from '../../lib/ui.svelte';
  import Dialog from '../forms/Dialog.svelte';
  let help = $state(false);
  let leader = -Infinity;
  const letters: Record<string, string> = { o: '/', u: '/accounts', v: '/vms', f: '/traffic', i: '/incidents', p: '/policies', m: '/messages', b: '/blacklist', s: '/blacklist/schedule', n: '/nodes', a: '/audit', c: '/access', t: '/settings', e: '/explain', ...Object.fromEntries(features.map((f) => [f.letter, `/${f.name}`])) };
  /** All shortcuts, with those that features add after the last "g …". */
  const list = $derived.by(() => {
    const all = t().keys.list;
    const own = features.filter((f) => f.letter).map((f): [string, string] => [`g ${f.letter}`, title(f.name)]);
    return all.toSpliced(all.findLastIndex(([k]) => k.startsWith('g ')) + 1, 0, ...own);
  });

  /** Returns the letter that the key has on an English keyboard, so that shortcuts also work with a Russian one. */
  function english(e: KeyboardEvent): string {
    if (e.code === 'Slash' && e.key === '.') return '/';
    if (e.code === 'Slash' && e.key === ',') return '?';
    return /^Key[A-Z]$/.test(e.code) && /^[^\x00-\x7f]$/.test(e.key) ? e.code.slice(3).toLowerCase() : e.key;
  }
  function key(e: KeyboardEvent) {
    if ((e.ctrlKey || e.metaKey) && !e.altKey && e.code === 'KeyK' && !document.querySelector('dialog[open]')) {
      e.preventDefault();
      document.getElementById('search')?.focus();
      return;
    }
    if (e.ctrlKey || e.metaKey || e.altKey || document.querySelector('dialog[open]')) return;
    const el = e.target as HTMLElement;
    if (el.closest('input:not([type=checkbox]):not([type=radio]), textarea, select, [contenteditable]')) return;
    const pressed = english(e);
    if (performance.now() - leader < 1500) {
      leader = -Infinity;
      const to = letters[pressed];
      const place = places.find((p) => p.to === to);
      if (to && (!place || mayVisit(place.scope))) router.go(to);
    } else if (pressed === '/') {
      document.getElementById('search')?.focus();
    } else if (pressed === 'b') {
      const scope = fleet.blockScope;
      if (!fleet.sees(scope)) return;
      const not = whyNot(scope);
      if (not) ui.say(not, 'bad');
      else ui.blockSubject();
    } else if (pressed === 'g') {
      leader = performance.now();
    } else if (pressed === '?') {
      help = true;
    } else {
      return;
    }
    e.preventDefault();
  }
</script>

<svelte:window onkeydown={key} />

{#if help}
  <Dialog title={t().keys.title} onclose={() => (help = false)}>
    <dl class="facts">
      {#each list as [k, what] (k)}<dt><kbd>{k}</kbd></dt><dd>{what}</dd>{/each}
    </dl>
  </Dialog>
{/if}

<style>
  kbd { font-family: var(--mono); border: 1px solid var(--line-strong); border-radius: 4px; padding: 1px 6px; color: var(--text); }
</style>
