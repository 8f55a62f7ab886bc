import { errorWording } from './errors/loaded.svelte';
import { language, t } from './i18n.svelte';
import { briefDuration, local } from './time';
import type { Block, Problem } from './types';

/** A part of a text from the API: a time in it (RFC 3339), or the text between two times. */
export type Part = { text: string; at?: undefined } | { at: string; text?: undefined };

const time = /\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d:\d\d)/g;

/** Splits a text at the times in it. */
export function parts(text: string): Part[] {
  const out: Part[] = [];
  let from = 0;
  for (const m of text.matchAll(time)) {
    if (m.index > from) out.push({ text: text.slice(from, m.index) });
    out.push({ at: m[0].replace(' ', 'T') });
    from = m.index + m[0].length;
  }
  if (from < text.length) out.push({ text: text.slice(from) });
  return out;
}

/** Matches a duration as Go prints it, and quoted text, so that a duration in it is skipped. */
const goDuration = /"[^"]*"|\b(?:\d+h)?\d+m0s\b/g;

/** Joins the lines of a text, and writes its durations and root as people do. */
export const readable = (text: string): string => text.trim().replace(/\s*[\n\t]\s*/g, ' ').replace(goDuration, briefDuration).replace(/\bunix:0\b/g, 'root');

/** Returns the text with local times, for places that can't contain HTML elements. */
export function plain(text: string): string {
  return readable(text).replace(time, (at) => local(at.replace(' ', 'T'), language.lang));
}

/** Returns the warning about a block, in the page's language if possible. */
export const warningOf = (b: Block | undefined | null): string => (b?.warning && t().errors.own?.warning(b)) || (b?.warning ?? '');

/** Returns the reason why a node may not enforce its state, in the page's language if possible. */
export const whyOf = (x: { why?: string | undefined; why_code?: string | undefined }): string => t().errors.own?.why[x.why_code ?? ''] ?? x.why ?? '';

/** Whether a block was refused because only an admin may block so many VMs. Auto-revert does not help then. */
export const needsAdmin = (p: Problem | undefined): boolean => p?.code === 'too_many' && !!p.facts?.max_vms && !p.facts.max_addresses;

/** Returns the text of a refusal for people: without the path of the field, and without advice for programs. */
export const refusal = (p: Problem): string => errorWording.module?.refusal(p) ?? p.detail;

/** Makes the text end with a full stop, and begin with a capital letter unless its first word is a name such as node-2. */
export function sentence(s: string): string {
  return s.replace(/^.(?!\S*[\d_.-]\w)/, (c) => c.toUpperCase()) + (/[.!?…]$/.test(s) ? '' : '.');
}
