// Turns a search of the audit into the API's parameter terms. The log is too long for the page to read, and has codes where the table shows
// words. So the page tells the node what each typed word stands for.
import { labels, success, translated, verbs } from '../texts/audit';
import { actionNames } from './audit';
import { t } from './i18n.svelte';
import { hasWords, rowText, typedWords } from './words';

/** The API's limit is 8,000, and a request's head has 16 kB. */
const maxLength = 6000;

/** Words of the table, with the alternative of a term that finds their records. */
type Meaning = [text: string, alternative: string];

function meanings(): Meaning[] {
  const x = t();
  return [
    ...actionNames().map(({ name, code, age }): Meaning => [name, `action=${code}${age ? `+${age}` : ''}`]),
    ...Object.entries(x.incidents.kinds).map(([kind, name]): Meaning => [name, `\\"kind\\":\\"${kind}\\"`]),
    [translated(success), '"outcome":"done"'],
    [translated(labels.anonymous), '"logins":['],
    [x.allVMs.name, '"all_vms":true'],
    [x.filters.trafficTo, '"to_vm":'],
    [x.filters.trafficTo, '"to_account":'],
    [x.blocks.until, 'action=exemption'],
    ['(HTTP', '\\"status\\":'],
  ];
}

/** A verb stands for all kinds of objects at once, which keeps the request short. */
function ofVerbs(fits: (text: string) => boolean): string[] {
  const codes = { create: 'put+new', update: 'put+old', save: 'put', delete: 'delete' };
  return Object.entries(codes)
    .filter(([verb]) => fits(rowText([translated(verbs[verb as keyof typeof codes](['', '']))])))
    .map(([, code]) => `action=object.${code}`);
}

/** Returns the alternatives for a word or a phrase. */
function alternativesFor(phrase: string, all: Meaning[]): string[] {
  const fits = hasWords([phrase]);
  const general = ofVerbs(fits);
  const found = new Set(all.flatMap(([text, alternative]) => (fits(text) ? [alternative] : [])));
  const isCovered = (alternative: string) => {
    const anyAge = alternative.replace(/\+\w+$/, '');
    const wider = [alternative.replace(/:[^+]*/, ''), anyAge.replace(/:.*/, '')];
    return wider.some((w) => general.includes(w)) || (anyAge !== alternative && found.has(anyAge));
  };
  return [...general, ...[...found].filter((alternative) => !isCovered(alternative))];
}

/** Words that follow each other in a name are one term, so that "Delete user" does not find all that some user has deleted. */
export function termsOf(search: string): string {
  const words = typedWords(search).filter((word) => /[\p{L}\p{N}]/u.test(word));
  if (!words.length) return search.trim();
  const all = meanings().map(([text, alternative]): Meaning => [rowText(typedWords(text)), alternative]);
  const terms: string[][] = [];
  for (let from = 0; from < words.length;) {
    let to = from + 1;
    const phrase = (end: number) => words.slice(from, end).join(' ');
    while (to < words.length && alternativesFor(phrase(to + 1), all).length) to++;
    const alternatives = alternativesFor(phrase(to), all);
    // Punctuation around a word is the page's own, as in a list of users.
    terms.push([phrase(to).replace(/^\(|[,)]$/g, ''), ...alternatives]);
    from = to;
  }
  const joined = () => terms.map((term) => term.join('\t')).join('\n');
  // Only single letters stand for that much. They then count as text.
  while (joined().length > maxLength) terms.reduce((a, b) => (b.length > a.length ? b : a)).splice(1);
  return joined();
}
