/** A value in a table. */
export type Cell = string | number | boolean | null | undefined;

/** Keeps a spreadsheet from taking a text for a formula, and quotes it. */
function field(cell: Cell): string {
  if (typeof cell !== 'string') return String(cell ?? '');
  const inert = /^\s*[=+\-@＝＋－＠]|^[\t\r\n]/.test(cell) ? `'${cell}` : cell;
  return `"${inert.replaceAll('"', '""')}"`;
}

/** Returns a table as CSV. It begins with a byte order mark, without which Excel does not read UTF-8. */
export function csv(rows: Cell[][]): string {
  return '\ufeff' + rows.map((row) => row.map(field).join(',') + '\r\n').join('');
}

/** Lets the browser save a file. */
export function saveFile(name: string, content: string | Blob, type: string): void {
  const link = document.createElement('a');
  link.href = URL.createObjectURL(new Blob([content], { type }));
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}
