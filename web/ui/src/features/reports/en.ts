// Only what the first page needs. The other texts are in texts.ts.
export const en = { nav: 'Reports' };
