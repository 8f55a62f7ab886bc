export interface GradualOptions {
  /** The number of rows at the top that are visible. New items among them are shown at once. */
  first?: number;
  /** How many of the other new items are added in each frame. */
  step?: number;
  /** The shortest time between two updates, in milliseconds. The first change after that is shown at once. */
  pace?: number;
}

/**
 * Rows that follow a list without long frames, however much of the list changes. Removed items disappear at once. New items appear at
 * once at the top, and further below a few in each frame. With a pace, the rows change only at this interval, so that people can read a
 * list that changes all the time. It must be created while a component is initialized, and ends with the component.
 */
export class Gradual<T> {
  /** The items to show now, in the order of the list. */
  rows = $state.raw<T[]>([]);
  private shown: T[] = [];
  private list: T[] = [];
  private begun = -Infinity;
  private timer = 0;
  private frame = 0;
  private readonly o: Required<GradualOptions>;

  constructor(list: () => T[], private readonly key: (x: T) => unknown, o: GradualOptions = {}) {
    this.o = { first: 16, step: 5, pace: 0, ...o };
    $effect.pre(() => this.follow(list()));
    $effect(() => () => {
      clearTimeout(this.timer);
      cancelAnimationFrame(this.frame);
    });
  }

  private follow(list: T[]): void {
    this.list = list;
    if (this.timer || this.frame) return;
    const wait = this.begun + this.o.pace - performance.now();
    if (wait > 0) this.timer = window.setTimeout(() => this.begin(), wait);
    else this.begin();
  }

  private begin(): void {
    this.timer = 0;
    this.begun = performance.now();
    this.go();
  }

  private go(): void {
    this.frame = 0;
    let allowed = document.hidden ? Infinity : this.o.step; // a hidden page has no frames
    const known = new Set(this.shown.map(this.key));
    const all = this.list;
    const rows = all.filter((x, i) => i < this.o.first || known.has(this.key(x)) || allowed-- > 0);
    this.rows = this.shown = rows;
    if (rows.length < all.length) this.frame = requestAnimationFrame(() => this.go());
  }
}
