import type { IconName } from './icons';

/** Something that lasted for a while: an incident, a block. Times are in seconds since 1970. */
export interface Bar {
  id: string;
  from: number;
  /** null if it goes on. */
  to: number | null;
  text: string;
  href: string;
  /** Its colour class, if not that of its lane. */
  look?: string;
}

/** Bars of one kind, drawn below a plot on the same line of time. */
export interface Lane {
  icon: IconName;
  look: 'warn' | 'blocked';
  label: string;
  bars: Bar[];
}

const mostRows = 4;

/** Puts bars that overlap into different rows. Where more overlap than there are rows, they share the last one. */
export function rowsOf(bars: Bar[]): Bar[][] {
  const rows: Bar[][] = [];
  for (const b of bars.toSorted((x, y) => x.from - y.from)) {
    const free = rows.find((row) => (row.at(-1)!.to ?? Infinity) <= b.from);
    if (free) free.push(b);
    else if (rows.length < mostRows) rows.push([b]);
    else rows.at(-1)!.push(b);
  }
  return rows;
}

/** Returns the texts of the bars that include a time. */
export function textsAt(lanes: Lane[], time: number): string[] {
  return lanes.flatMap((l) => l.bars.filter((b) => b.from <= time && (b.to ?? Infinity) >= time).map((b) => b.text));
}
