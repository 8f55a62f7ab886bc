/** Returns the month, by UTC, that began this many months before the present one: 2026-11. */
export function monthBefore(months: number, now = new Date()): string {
  return new Date(Date.UTC(now.getUTCFullYear(), now.getUTCMonth() - months)).toISOString().slice(0, 7);
}

/** Groups rows by their account, in the order of the accounts. */
export function byAccount<T extends { account?: string }>(rows: T[]): [account: string, rows: T[]][] {
  const groups = new Map<string, T[]>();
  for (const row of rows) {
    const group = groups.get(row.account ?? '');
    if (group) group.push(row);
    else groups.set(row.account ?? '', [row]);
  }
  return [...groups].sort(([a], [b]) => a.localeCompare(b));
}

export function sum<T>(rows: T[], value: (row: T) => number): number {
  return rows.reduce((total, row) => total + value(row), 0);
}
