// Calendar days on the time axis of a plot. A day such as 2026-01-31 is drawn at the browser's midnight, whatever zone it is counted in.

/** Returns the local midnight of a day, in seconds since 1970. */
export function midnightOf(day: string): number {
  return new Date(`${day}T00:00`).getTime() / 1000;
}

/** Writes the local day and month of a time in seconds since 1970. */
export function shortDay(time: number, lang: string): string {
  return new Date(time * 1000).toLocaleDateString(lang, { day: 'numeric', month: 'short' });
}
