// Matches the text of a search field against the words that a table shows.

/** The texts of a row's cells. Those that the row does not have are empty. */
export type Cells = (string | false | null | undefined)[];

const fold = (text: string) => text.toLowerCase().replaceAll('ё', 'е');

/** Splits a search into words. The page puts labels in quotes, so these are no part of a word. */
export const typedWords = (search: string): string[] => search.split(/[\s“”«»]+/).filter(Boolean);

/** Joins a row's cells into the text that hasWords searches. */
export const rowText = (cells: Cells): string => fold(cells.filter(Boolean).join(' '));

/** Matches the beginning of a word. Numbers must be whole, so that web1 does not find web10, nor 192.0.2.7 find 192.0.2.70. */
function pattern(word: string): RegExp {
  const before = /^\d/.test(word) ? '(?<!\\d)' : /^\p{L}/u.test(word) ? '(?<!\\p{L})' : '';
  return new RegExp(before + word.replace(/[\\^$.*+?()[\]{}|/]/g, '\\$&') + (/\d$/.test(word) ? '(?!\\d)' : ''), 'u');
}

/** Returns a test of whether each of the words begins a word of a rowText. */
export function hasWords(words: string[]): (text: string) => boolean {
  const patterns = words.map((word) => pattern(fold(word)));
  return (text) => patterns.every((p) => p.test(text));
}

/** Filters rows that the page has all of. Any part of a word will do. */
export function rowsWith<T>(search: string, rows: T[], cellsOf: (row: T) => Cells): T[] {
  const words = typedWords(fold(search));
  if (!words.length) return rows;
  return rows.filter((row) => {
    const text = rowText(cellsOf(row));
    return words.every((word) => text.includes(word));
  });
}

/** Returns the hits of two searches once each, in the order of the rows. Of two hits with one key, the later counts. */
export function inOrderOf<T>(rows: T[], hits: T[], key: (row: T) => unknown): T[] {
  const byKey = new Map(hits.map((row) => [key(row), row]));
  return [...new Set(rows.map(key))].flatMap((k) => byKey.get(k) ?? []);
}
