/** Stands in a sentence for its subject, which becomes a link. No name can contain it, because visible() escapes control characters. */
export const SUBJECT = '\u0001';
