/**
 * Loads the page anew if a part of it is missing because its node was upgraded. The names of the files change with their content, so the
 * node's index.html then no longer names this script.
 */
export function reloadWhenStale(): void {
  const script = document.querySelector('script[type=module]')?.getAttribute('src');
  addEventListener('vite:preloadError', async () => {
    try {
      const index = await fetch('/', { cache: 'no-store' });
      if (script && index.ok && !(await index.text()).includes(script)) location.reload();
    } catch {
      // The node does not answer, and a banner says so.
    }
  });
}
