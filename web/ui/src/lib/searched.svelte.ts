import { untrack } from 'svelte';
import { Again } from './again';
import { get, type ApiError } from './api';
import { onChange } from './live.svelte';
import type { Listed, Paged, Query } from './paged.svelte';
import { readAllPages } from './state.svelte';
import type { Page } from './types';
import { hasWords, inOrderOf, rowText, typedWords, type Cells } from './words';

const pageSize = 1000;
/** How many pages are read before the user is asked whether to go on. */
const pagesPerStep = 5;
const refreshMsPerPage = 2_000;

/** The beginning of a list without its search. */
interface Scan<T> {
  rows: T[];
  pages: number;
  next: string | null;
}

const unread = <T>(): Scan<T> => ({ rows: [], pages: 0, next: '' });

/**
 * A list whose search also finds the words that only the page knows, such as translations. The node searches all rows for names and
 * addresses. Beside that, the page reads the list without the search, and compares the cells of each row. It must be created while a
 * component is initialized, and ends with the component.
 */
export class Searched<T> implements Listed<T> {
  private words = $state.raw<string[]>([]);
  private scan = $state.raw(unread<T>());
  private scanning = $state(false);
  private scanError = $state.raw<ApiError | null>(null);
  private shownPages = $state(1);
  private allowedPages = pagesPerStep;
  private query: Query = {};
  private readAt = 0;
  private ctl: AbortController | null = null;
  private readonly again = new Again(() => this.refresh(), refreshMsPerPage);

  private readonly texts = $derived.by(() => this.scan.rows.map((row) => rowText(this.cellsOf(row))));
  private readonly matches = $derived.by(() => {
    const fits = hasWords(this.words);
    return this.scan.rows.filter((_, i) => fits(this.texts[i]!));
  });
  private readonly merged = $derived.by(() => this.merge(this.found.items, this.scan.rows, this.matches));

  /** found is the node's answer. order is needed if its search adds rows that the list does not have otherwise. */
  constructor(
    private readonly found: Paged<T>,
    private readonly cellsOf: (row: T) => Cells,
    private readonly order?: (a: T, b: T) => number,
  ) {
    onChange(found.since, () => this.again.soon());
    $effect(() => () => {
      this.again.stop();
      this.ctl?.abort();
    });
  }

  private get limit() {
    return this.words.length ? this.shownPages * this.found.size : Infinity;
  }
  /** Whether the page has found rows that the node has not. */
  private get adds() {
    return this.merged.length > this.found.items.length;
  }
  get items() {
    return this.merged.length > this.limit ? this.merged.slice(0, this.limit) : this.merged;
  }
  get total() {
    if (!this.adds) return this.found.total;
    return this.found.next || this.scan.next ? undefined : this.merged.length;
  }
  get next() {
    return this.found.next ?? (this.merged.length > this.limit ? 'more' : null);
  }
  get loaded() {
    return this.merged.length > 0 || (this.found.loaded && !this.scanning);
  }
  get busy() {
    return this.found.busy || this.scanning;
  }
  get error() {
    return this.found.error ?? this.scanError;
  }
  get incomplete() {
    return this.found.incomplete;
  }
  get listGaps() {
    return this.found.listGaps;
  }
  /** How many rows the page has compared, if there are more; otherwise 0. */
  get partly() {
    return this.scan.next && !this.next ? this.scan.rows.length : 0;
  }

  async load(query: Query): Promise<void> {
    await Promise.all([this.found.load(query), this.follow(query)]);
  }

  /** Like load, for a caller that loads the node's answer itself. */
  follow({ search, ...query }: Query): Promise<void> {
    return untrack(() => {
      this.words = typedWords(String(search ?? ''));
      if (!this.words.length || JSON.stringify(query) !== JSON.stringify(this.query)) {
        this.scan = unread();
        this.allowedPages = pagesPerStep;
      }
      this.query = query;
      this.shownPages = 1;
      return this.read();
    });
  }

  soon(): void {
    this.found.soon();
    this.again.soon();
  }

  async more(): Promise<void> {
    if (this.busy) return;
    this.shownPages++;
    await Promise.all([this.found.more(), this.read()]);
  }

  searchFurther(): Promise<void> {
    this.allowedPages = this.scan.pages + pagesPerStep;
    return this.read();
  }

  /** Reads all rows that the search finds. If only the node has found any so far, it is not worth reading the whole list. */
  async all(query: Query): Promise<T[]> {
    const found = await readAllPages<T>(this.found.path, query);
    if (this.merge(found, this.scan.rows, this.matches).length === found.length) return found;
    const [rows, fits] = [await readAllPages<T>(this.found.path, this.query), hasWords(this.words)];
    const matches = rows.filter((row) => fits(rowText(this.cellsOf(row))));
    return this.merge(found, rows, matches);
  }

  /** Both lists have the same order, so what the node has found beyond the scanned rows comes last. */
  private merge(found: T[], scanned: T[], matches: T[]): T[] {
    if (!matches.length) return found;
    const merged = inOrderOf([...scanned, ...found], [...matches, ...found], this.found.key);
    return this.order ? merged.sort(this.order) : merged;
  }

  private async page({ rows, pages, next }: Scan<T>, signal: AbortSignal): Promise<Scan<T>> {
    const page = await get<Page<T>>(this.found.path, { ...this.query, limit: pageSize, cursor: next }, { signal });
    return { rows: [...rows, ...page.items], pages: pages + 1, next: page.next };
  }

  /** Scans on, until the table is full. */
  private async read(): Promise<void> {
    const wanted = () => this.scan.next !== null && this.scan.pages < this.allowedPages && this.matches.length <= this.limit;
    this.scanning = this.words.length > 0;
    await this.attempt(async (signal) => {
      while (this.words.length && wanted()) this.scan = await this.page(this.scan, signal);
    });
  }

  /** Reads the scanned rows again. The more they are, the longer it waits. */
  private async refresh(): Promise<void> {
    if (!this.words.length) return;
    if (this.scanning || performance.now() - this.readAt < (this.scan.pages - 1) * refreshMsPerPage) return this.again.soon();
    await this.attempt(async (signal) => {
      signal.onabort = () => this.again.soon(); // the user has typed on, and the rows are still old
      let scan = await this.page(unread(), signal);
      while (scan.next && scan.pages < this.scan.pages) scan = await this.page(scan, signal);
      signal.onabort = null;
      this.scan = scan;
    });
  }

  private async attempt(task: (signal: AbortSignal) => Promise<void>): Promise<void> {
    this.ctl?.abort();
    const ctl = (this.ctl = new AbortController());
    try {
      await task(ctl.signal);
      this.scanError = null;
    } catch (e) {
      if (!ctl.signal.aborted) this.scanError = e as ApiError;
    }
    if (this.ctl !== ctl) return;
    this.scanning = false;
    this.readAt = performance.now();
  }
}
