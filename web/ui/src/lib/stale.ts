import { keep, kept } from './i18n.svelte';

/** The shortest time between two reloads, in ms. Behind a load balancer, nodes of two versions could otherwise cause one after the other. */
const pause = 10_000;

/**
 * Loads the page anew if a part of it is missing because its node was upgraded. The names of the files change with their content, so the
 * node's index.html then no longer names this script.
 */
export function reloadWhenStale(): void {
  const script = document.querySelector('script[type=module]')?.getAttribute('src');
  addEventListener('vite:preloadError', async () => {
    try {
      const index = await fetch('/', { cache: 'no-store' });
      const stale = script && index.ok && !(await index.text()).includes(script);
      if (!stale || Math.abs(Date.now() - Number(kept('reloaded'))) < pause) return;
      keep('reloaded', String(Date.now()));
      location.reload();
    } catch {
      // The node does not answer, and a banner says so.
    }
  });
}
