// Turns a refusal into notes for people: one for each control that it is about, and one for the rest.
import { errorTexts } from '../../texts/errors';
import { ApiError } from '../api';
import { language, t } from '../i18n.svelte';
import { needsAdmin } from '../said';
import { fleet } from '../state.svelte';
import type { FieldError, Problem } from '../types';
import type { Explained } from '../ui.svelte';
import { controlFor, controlsAround, fieldAt, type Control } from './controls';
import { asSentence, inWordsOf, requestFields } from './words';

export interface Note extends Explained {
  control?: Control | undefined;
}

/** Matches a message whose subject is its field. */
const predicate =
  /^(is|are|was|has|have|must|needs?|wants?|would|can|can't|does|may|gives?|goes|names?|belongs|changes|ends|lets|stops|not|unknown)\b(?![.-])/;

/** Splits a text into the place of a field, with which it may begin, and the rest. A name before a colon is no such place. */
function split(detail: string, errors: FieldError[]): FieldError {
  const [, location = '', message = ''] = /^([a-z_]+(?:\.[\w-]+|\[\d+\])*): (\S.*)/s.exec(detail) ?? [];
  const first = location.split(/[.[]/)[0]!;
  const isField = !fieldAt(first) || requestFields.has(first) || errors[0]?.message === message;
  return location && isField ? { location, message } : { location: '', message: detail };
}

/** Returns the value that the request had at a place. The node does not repeat values that may be secret. */
function sentAt(e: ApiError, { location, value }: FieldError): unknown {
  const step = (within: unknown, key: string) => (within as Record<string, unknown> | null | undefined)?.[key];
  return (
    value ??
    location
      .split(/[.[\]]+/)
      .filter(Boolean)
      .reduce(step, e.sent)
  );
}

/** Returns what a refusal says, by the places that it is about. */
function linesOf(p: Problem): FieldError[] {
  const errors = p.errors ?? [];
  const whole = split(p.detail, errors);
  if (errors.length > 1) return whole.location ? errors : [whole, ...errors];
  const [only] = errors;
  const line = { ...only, location: only?.location ?? whole.location, message: whole.message };
  const addsNothing = !only || whole.location || p.detail.includes(only.message) || predicate.test(only.message);
  return addsNothing ? [line] : [line, only];
}

/** Returns the name of a field for people; empty if the page knows none. */
function nameOf(controls: Control[], location: string, control = controlFor(controls, location)): string {
  const line = /^line (\d+)$/.exec(location)?.[1];
  if (line) return errorTexts().line(line);
  const parts = fieldAt(location).split(/[.[\]\d]+/);
  return control?.label || (parts.map((part) => errorTexts().names()[part]).findLast(Boolean) ?? '');
}

/** Returns a line as a sentence, and whether that is in the page's language. */
function worded({ location, message }: FieldError, controls: Control[], control?: Control): { text: string; translated: boolean } {
  const texts = errorTexts();
  const known = texts.messages.find(([pattern]) => pattern.test(message));
  const text = inWordsOf(controls, (known ? message.replace(...known) : message).replace(/(^|[:;] )want /g, '$1enter '));
  const name = nameOf(controls, location, control);
  const translated = !!known || language.lang === 'en';
  if (!location || !(known || predicate.test(message) || location.includes(' '))) return { text: asSentence(text), translated };
  if (name || known) return { text: asSentence(`${name || texts.aValue}: ${text}`), translated };
  return { text: asSentence(/^(want|give|not|unknown) /.test(message) ? text : `the request ${text}`), translated };
}

/** Returns the reasons in the refusal of a wide block, without the advice. Force overrides all of them at once, so none may be hidden. */
function reasonsOf(message: string): [first: string, others: string | undefined] {
  const [first, others] = message.split('. Also: ');
  return [first!.split('; ')[0]!, others];
}

/** Returns the page's own text in place of one that is meant for programs. */
function ownTitle(p: Problem): string | undefined {
  if (p.code === 'no_quorum' && p.facts) return undefined; // at a login, the node says which nodes to start
  return errorTexts().instead[p.code];
}

/** Returns what to do, unless the node's text says so itself or the form has no such way. */
function adviceFor(e: ApiError, p: Problem, controls: Control[], atField: boolean): string {
  const { codes, mayBeDone, retryAfter } = t().errors;
  if (p.code === 'outcome_unknown' && e.retry !== 'reads') return mayBeDone[e.retry];
  if (needsAdmin(p)) return t().block.askAdmin;
  if (p.facts?.filter || (p.code === 'not_found' && (atField || e.retry !== 'reads'))) return ''; // the filter's dialog has the ways out
  if (p.code === 'too_many' && controlFor(controls, 'confirm_within')) return codes[p.code]!.todo;
  if (/(use|give|with|or) force\b/.test(p.detail)) return fleet.sees('admin') || controlFor(controls, 'force') ? '' : errorTexts().adminCan;
  if (p.code === 'too_many') return '';
  return e.retryAfter && p.code !== 'no_quorum' ? retryAfter(e.retryAfter) : (codes[p.code]?.todo ?? '');
}

/** Corrects the codes that would lead to wrong advice. */
function asMeant(p: Problem, e: ApiError): Problem {
  if (p.code === 'outcome_unknown' && e.retry === 'reads') return { ...p, code: 'no_quorum' };
  if (p.code !== 'revision_mismatch' || !/\balready\b/.test(p.detail)) return p;
  return { ...p, code: 'conflict', errors: p.errors ?? [{ location: 'name', message: p.detail }] }; // a new object's name is taken
}

/** Returns the notes on a refusal. brief is for callers that have their own advice on a block that is too wide. */
export function notesOn(e: ApiError, controls: Control[], brief = false): Note[] {
  const p = asMeant(e.problem!, e);
  const cut = p.code === 'too_many' && (brief || needsAdmin(p) || !!p.facts?.filter || !!controlFor(controls, 'confirm_within'));
  const lines = linesOf(p);
  // The path of a read names the page's object, and not something that the user has typed.
  const controlOf = (f: FieldError) =>
    e.retry === 'reads' && f.location.startsWith('path.') ? undefined : controlFor(controls, f.location, sentAt(e, f));
  const own = t().errors.own?.refusal(p, (field) => nameOf(controls, field) || errorTexts().aValue) ?? ownTitle(p);
  const notes: Note[] = [];
  for (const line of own ? [lines.find((f) => f.location) ?? lines[0]!] : lines) {
    const control = controlOf(line);
    const [reason, others] = reasonsOf(line.message);
    const also = p.code === 'too_many' && (own || cut) && others ? ' ' + asSentence(inWordsOf(controls, others)) : '';
    const said = own ? { text: own, translated: true } : worded(cut ? { ...line, message: reason } : line, controls, control);
    const text = said.text + also;
    // If the page has no translation of the node's text, the kind of refusal comes first, in the page's language.
    const kind = said.translated ? '' : t().errors.codes[p.code]?.title;
    const note = notes.find((n) => n.control === control);
    if (!note) notes.push(kind ? { title: `${kind}.`, todo: '', fields: [text], control } : { title: text, todo: '', fields: [], control });
    else if (![note.title, ...note.fields].some((shown) => shown.includes(text.slice(1, -1)))) note.fields.push(text);
  }
  notes[0]!.todo = adviceFor(e, p, controls, !!notes[0]!.control);
  return notes;
}

const openDialog = (): Control[] => controlsAround([...document.querySelectorAll('dialog[open]')].at(-1));

/** Returns a refusal as one note, for places that have no form. */
export function explain(e: ApiError): Explained {
  return notesOn(e, [])[0]!;
}

/** Returns the text of a refusal that is part of an answer, such as a preview. */
export function refusal(p: Problem): string {
  const e = new ApiError(p.code, p.detail, p.status, p);
  const { title, fields } = notesOn(e, openDialog(), true)[0]!;
  return language.lang === 'en' ? title : [title, ...fields.slice(0, 1)].join(' ');
}
