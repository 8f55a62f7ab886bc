// Rewords a message of the API for the reader of a form.
import { controlFor, type Control } from './controls';

/** The names of all fields and parameters of requests. vite.config.ts takes them from docs/openapi.json. */
declare const REQUEST_FIELDS: string[];
export const requestFields = new Set(REQUEST_FIELDS);

/** Matches what stays as it is: quoted text, commands, and phrases in which "force" is no option. */
const verbatim = /"(?:[^"\\]|\\.)*"|\bpalisade [a-z][^;,.()]*|\b(?:in|brute) force\b/g;

/** Matches what may be an option of a request, with the verb before it. */
const option = /(\b(?:use|give) |\bor )?(--[a-z-]+|(?<![\w./-])(?:force|[a-z]+(?:_[a-z]+)+)(?![\w/-]))/g;

/** Matches advice that only a program can follow. */
const forPrograms = /Idempotency-Key|If-Match|\/v1\/|\b(?:column|by|format|atomic|names)=/;

const nameOf = (found: string): string => found.replace(/^--/, '').replaceAll('-', '_');

/** Names of VMs and lists can have underscores too. */
const isOption = (found: string): boolean => found.startsWith('--') || requestFields.has(found);

/** Removes the alternatives of a piece of advice that the form does not offer. */
function offered(advice: string, controls: Control[]): string {
  const possible = (way: string) =>
    !forPrograms.test(way) && [...way.matchAll(option)].every((m) => !isOption(m[2]!) || controlFor(controls, nameOf(m[2]!)));
  const ways = advice.split(', or ');
  const left = ways.filter(possible);
  if (left.length !== 1 || ways.length === 1) return left.join(', or ');
  return left[0]!.replace(/, (?!and |then )([^,]*)$/, ', or $1'); // "a, b, or c" has become "a, b"
}

/** Replaces options by the labels of their controls. */
function labelled(text: string, controls: Control[]): string {
  return text.replace(option, (all, verb: string | undefined, found: string) => {
    if (!isOption(found)) return all;
    const control = controlFor(controls, nameOf(found));
    if (!control) return all.replaceAll('_', ' ');
    const action = control.toggle ? 'tick ' : 'set ';
    return `${verb === 'or ' ? `or ${action}` : verb ? action : ''}“${control.label}”`;
  });
}

/** Returns a message with the labels of a form in place of the API's names, and without advice that the form can't follow. */
export function inWordsOf(controls: Control[], message: string): string {
  const kept: string[] = [];
  let masked = message.replace(/ \(force=[^)]*\)/, '').replace(verbatim, (found) => `\ue000${kept.push(found) - 1}\ue000`);
  if (!controlFor(controls, 'force')) masked = masked.replaceAll(' without force', '');
  const clauses = masked.split(/(?=; |\. [A-Z])/).map((clause, i) => {
    if (i === 0 || clause.startsWith('. Also: ')) return clause; // these are reasons
    const rest = offered(clause.slice(2), controls);
    return rest && clause.slice(0, 2) + rest;
  });
  return labelled(clauses.join(''), controls).replace(/\ue000(\d+)\ue000/g, (all, n: string) => kept[Number(n)] ?? all);
}

/** The words with which messages begin. Any other first word may be a name, such as that of a VM, whose letter case must stay. */
const openers = new Set(
  `a account all an another app at authority block both certificate changes choose drain each either enter every exception exemption
  filter give if it its line list log network no nobody node not nothing notifications one only others ports protected routers send several
  some somebody something that the their there these this those to together token too traffic try use user with without you your`.split(
    /\s+/,
  ),
);

/** Makes a message a sentence, and keeps the letter case of a name at its beginning. */
export function asSentence(message: string): string {
  const [first = '', second] = message.split(' ', 2);
  const isName = !openers.has(first) || (/^(is|has|was)$/.test(second ?? '') && !/^(it|no\w+|one|some\w+|th\w+)$/.test(first));
  return (isName ? message : message.charAt(0).toUpperCase() + message.slice(1)) + (/[.!?…]$/.test(message) ? '' : '.');
}
