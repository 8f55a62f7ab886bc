// Splits what people type or paste into a field for addresses. The node reads each entry, and names those that it can't.

const looksLikeAddress = (word: string) => /^\d+(\.[\d*]+){3}|^[\da-f:]*::|^([\da-f]+:){7}/i.test(word);

/** Also true of a mistyped address. */
const startsLikeAddress = (word = '') => looksLikeAddress(word) || /^\d{1,3}\.\d|^[\da-f]{3,4}:[\da-f]/i.test(word);

function entriesOfLine(line: string): string[] {
  const words = (text: string) => text.split(/[\s,]+/).filter(Boolean);
  const parts = line
    .replace(/#.*/, '')
    .replace(/\[([.:])\]/g, '$1') // as abuse reports write them
    .replace(/([\da-f:])\s*[-–—]\s*(?=\d+\.\d|[\da-f]*:)/gi, '$1-') // a range
    .replace(/(\d)[ \t]+(?=255\.\d)/g, '$1/') // a netmask
    .split(';')
    .map(words);
  // A semicolon separates addresses, or begins a comment. A line that begins with one is a comment; otherwise no address is in a comment.
  if (!parts[0]?.length) return [];
  const last = parts.map((part, i) => i === 0 || startsLikeAddress(part[0])).lastIndexOf(true);
  return parts.slice(0, last + 1).flat();
}

/** Returns the addresses, networks and ranges in a text, which may have commas, spaces and comments. */
export const addressesIn = (text: string): string[] => text.split('\n').flatMap(entriesOfLine);

/**
 * Prepares pasted text for an import, which takes one entry from each line. Text that has more than addresses stays as it is, and so does a
 * table of two addresses, which may be the ends of ranges: the node reads those formats.
 */
export function asLines(text: string): string {
  const rows = text
    .split('\n')
    .map(entriesOfLine)
    .filter((row) => row.length);
  const pairs = rows.length > 1 && rows.every((row) => row.length === 2 && !/[/*-]/.test(row.join('')));
  const rewrites = rows.some((row) => row.length > 1) || /\[[.:]\]/.test(text);
  // To the node, every semicolon begins a comment, so it would not notice a mistyped address after one.
  const isEntry = text.includes(';') ? startsLikeAddress : looksLikeAddress;
  return rewrites && !pairs && rows.flat().every((word) => isEntry(word)) ? rows.flat().join('\n') : text;
}

/** Converts the number of a line in asLines(text) to that of the line in the text from which it comes. Both count from 1. */
export function typedLines(text: string): (line: number) => number {
  if (asLines(text) === text) return (line) => line;
  const numbers = text.split('\n').flatMap((line, i) => entriesOfLine(line).map(() => i + 1));
  return (line) => numbers[line - 1] ?? line;
}
