/** The state of an entry in the browser's history. */
interface Entry {
  /** Grows by one with each entry, so that a step back or forward can be undone. */
  position?: number;
  /** The entry only exists so that Back stays in this document. */
  spare?: boolean;
  /** The scroll position. */
  y?: number;
}

const entry = (): Entry => (history.state as Entry | null) ?? {};
const amend = (fields: Entry): void => history.replaceState({ ...entry(), ...fields }, '');
const topDialog = () => [...document.querySelectorAll('dialog[open]')].at(-1);

/** The place in the page: path and query, kept in the browser's history. */
class Router {
  path = $state(location.pathname);
  query = $state.raw(new URLSearchParams(location.search));
  /** The position of the entry that is shown. */
  private position = entry().position ?? 0;
  /** Runs once a step in the history has been undone. */
  private afterReturn: (() => void) | undefined;

  constructor() {
    history.scrollRestoration = 'manual'; // the browser would scroll before the list has its rows
    amend({ position: this.position });
    addEventListener('popstate', () => this.traversed());
    document.addEventListener('click', (e) => {
      if (e.defaultPrevented || e.button !== 0 || e.metaKey || e.ctrlKey || e.shiftKey || e.altKey) return;
      const a = e.target instanceof Element ? e.target.closest('a') : null;
      if (!a || a.target || a.hasAttribute('download') || a.origin !== location.origin || a.pathname.startsWith('/v1/')) return;
      e.preventDefault();
      this.go(a.pathname + a.search);
    });
  }

  /** Follows Back and Forward. A page can't cancel such a step, so while a dialog is open, it undoes the step and closes the dialog. */
  private traversed(): void {
    const { position = this.position + 1, spare, y = 0 } = entry(); // a typed #fragment makes an entry without a state
    const steps = position - this.position;
    const dialog = topDialog();
    amend({ position });
    if (steps === 0) {
      this.afterReturn?.();
      this.afterReturn = undefined;
    } else if (dialog) {
      this.afterReturn = () => dialog.dispatchEvent(new Event('cancel'));
      history.go(-steps);
    } else {
      this.position = position;
      this.read();
      this.restore(y);
      if (spare && steps === -1) history.back();
    }
  }

  /** Makes sure that Back does not leave the document, so that it can close a dialog. */
  catchBack(): void {
    if (this.position > 0) return;
    amend({ spare: true });
    history.pushState({ ...entry(), spare: false, position: ++this.position }, '');
  }

  /** Restores the scroll position as soon as the page is long enough. */
  private restore(y: number): void {
    const until = performance.now() + 2_000;
    const path = this.path;
    const step = () => {
      scrollTo(0, y);
      if (Math.abs(scrollY - y) > 2 && performance.now() < until && this.path === path) requestAnimationFrame(step);
    };
    requestAnimationFrame(step);
  }

  private read(): void {
    this.path = location.pathname;
    this.query = new URLSearchParams(location.search);
  }

  go(to: string, replace = false): void {
    if (to === location.pathname + location.search) return;
    const other = to.split('?')[0] !== location.pathname;
    if (!replace) {
      amend({ y: scrollY, spare: false });
      this.position++;
    }
    history[replace ? 'replaceState' : 'pushState']({ position: this.position }, '', to);
    this.read();
    if (other) {
      scrollTo(0, 0);
      // So that a screen reader continues at the beginning of the new page.
      requestAnimationFrame(() => document.getElementById('main')?.focus({ preventScroll: true }));
    }
  }

  /** Changes filters in the URL. An empty value removes the filter. */
  filter(values: Record<string, string>): void {
    const q = new URLSearchParams(this.query);
    for (const [k, v] of Object.entries(values)) v ? q.set(k, v) : q.delete(k);
    const s = q.toString();
    this.go(this.path + (s ? '?' + s : ''), true);
  }

  /** The parts of the path, unescaped. The first one names the page, the rest the object. */
  get parts(): string[] {
    return this.path.split('/').filter(Boolean).map((p) => {
      try {
        return decodeURIComponent(p);
      } catch {
        return p;
      }
    });
  }
}

export const router = new Router();

export function href(...parts: string[]): string {
  return '/' + parts.map(encodeURIComponent).join('/');
}
