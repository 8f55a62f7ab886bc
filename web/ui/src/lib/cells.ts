/** Where the cells of a picture are: squares in rows, with an empty one between groups. */
export interface Plan {
  size: number;
  columns: number;
  /** The place of each cell, counted along the rows. */
  places: number[];
}

/** Lays out one cell for each entry, the largest that fit. Entries of one group follow each other. */
export function layOut(groups: string[], width: number, height: number): Plan {
  const places: number[] = [];
  let at = 0;
  groups.forEach((g, i) => {
    if (i > 0 && g !== groups[i - 1]) at++;
    places.push(at++);
  });
  let size = Math.max(2, Math.min(16, Math.floor(Math.sqrt((width * height) / Math.max(1, at)))));
  while (size > 2 && Math.ceil(at / Math.floor(width / size)) * size > height) size--;
  return { size, columns: Math.max(1, Math.floor(width / size)), places };
}

/** The cell at a point, -1 if there is none. */
export function cellAt(p: Plan, x: number, y: number): number {
  const column = Math.floor(x / p.size);
  if (column >= p.columns) return -1;
  const place = Math.floor(y / p.size) * p.columns + column;
  let [from, to] = [0, p.places.length - 1]; // places are in ascending order
  while (from <= to) {
    const middle = (from + to) >> 1;
    const candidate = p.places[middle]!;
    if (candidate === place) return middle;
    if (candidate < place) from = middle + 1;
    else to = middle - 1;
  }
  return -1;
}

/** Returns the names of groups with the height of their first cell, as many as fit below each other. */
export function labelsOf(p: Plan, groups: string[], lineHeight: number): { name: string; y: number }[] {
  const labels: { name: string; y: number }[] = [];
  groups.forEach((name, i) => {
    const y = Math.floor(p.places[i]! / p.columns) * p.size;
    if (name !== groups[i - 1] && y >= (labels.at(-1)?.y ?? -lineHeight) + lineHeight) labels.push({ name, y });
  });
  return labels;
}
