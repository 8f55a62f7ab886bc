import { untrack } from 'svelte';
import { Again } from './again';
import { ApiError, get } from './api';
import { onChange } from './live.svelte';
import type { ListGap, Page } from './types';

export type Query = Record<string, string | number | boolean | undefined>;

/** Returns the id or name that distinguishes an object from others of its kind. */
function keyOf(x: unknown): unknown {
  const o = x as { id?: string; name?: string; seq?: number; block?: { id: string }; what?: string; prefix?: string; vm?: string; why?: string };
  return o.id ?? o.seq ?? o.name ?? (o.block ? o.block.id + o.what : `${o.vm ?? o.prefix} ${o.why ?? ''}`);
}

/** What a table needs of a list. */
export type Listed<T> = Pick<Paged<T>, 'items' | 'total' | 'next' | 'loaded' | 'busy' | 'error' | 'incomplete' | 'listGaps' | 'more'>;

/** A list that is read page by page. It must be created while a component is initialized, and ends with the component. */
export class Paged<T> {
  items = $state.raw<T[]>([]);
  total = $state<number | undefined>(undefined);
  next = $state<string | null>(null);
  /** The node lacks some records of this history. */
  incomplete = $state(false);
  /** The times for which this history does not know the content of lists. */
  listGaps = $state.raw<ListGap[]>([]);
  /** The user has asked for more than the first page. */
  continued = false;
  error = $state.raw<ApiError | null>(null);
  /** The first page was read. */
  loaded = $state(false);
  busy = $state(false);
  private query: Query = {};
  private ctl: AbortController | null = null;
  private readonly again = new Again(async () => {
    if (this.busy) this.again.soon();
    else await this.read(undefined, Math.min(1000, Math.max(this.size, this.items.length)));
  }, 2_000); // a node reads, and a page draws, up to a thousand rows

  /** since returns a number that grows with each change of the listed objects. */
  constructor(readonly path: string, readonly size: number, readonly since: () => number,
    readonly key: (item: T) => unknown = keyOf) {
    onChange(since, () => this.soon());
    $effect(() => () => {
      this.again.stop();
      this.ctl?.abort();
    });
  }

  /** Starts anew with other filters. */
  async load(query: Query): Promise<void> {
    this.query = query;
    this.loaded = untrack(() => this.loaded) && untrack(() => this.items.length) > 0;
    await this.read(undefined, this.size);
  }

  /** Reads again what is shown, for example after an event. */
  soon(): void {
    this.again.soon();
  }

  async more(): Promise<void> {
    if (this.next && !this.busy) await this.read(this.next, this.size);
  }

  /** Reuses the old objects for items that have not changed, so that their rows are not drawn again. */
  private kept(read: T[]): T[] {
    const before = new Map(this.items.map((x) => [this.key(x), x]));
    return read.map((x) => {
      const previous = before.get(this.key(x));
      return previous !== undefined && JSON.stringify(previous) === JSON.stringify(x) ? previous : x;
    });
  }

  /** Appends a page. Items that have moved to it from an earlier page in the meantime are left out. */
  private joined(more: T[]): T[] {
    const known = new Set(this.items.map(this.key));
    return [...this.items, ...more.filter((x) => !known.has(this.key(x)))];
  }

  private async read(cursor: string | undefined, limit: number): Promise<void> {
    this.ctl?.abort();
    const ctl = (this.ctl = new AbortController());
    this.busy = true;
    try {
      const page = await get<Page<T> & { incomplete?: boolean; list_gaps?: ListGap[] }>(this.path, { ...this.query, limit, cursor }, { signal: ctl.signal });
      const items = this.kept(page.items);
      this.items = cursor ? this.joined(items) : items;
      this.next = page.next;
      this.incomplete = !!page.incomplete || (!!cursor && this.incomplete);
      this.listGaps = [...(cursor ? this.listGaps : []), ...(page.list_gaps ?? [])];
      this.continued = !!cursor;
      this.total = page.total;
      this.error = null;
      this.loaded = true;
    } catch (e) {
      if (ctl.signal.aborted) return;
      this.error = e as ApiError;
      this.loaded = true;
    } finally {
      if (this.ctl === ctl) this.busy = false;
    }
  }
}
