import { features } from './features';
import { language, own, t } from './i18n.svelte';
import { briefDuration, local } from './time';
import type { Block, FieldError, Problem } from './types';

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

/** Returns the name of a request's field for people. */
function label(field: string): string {
  const x = t();
  const last = field.replace(/\[\d+\]/g, '').split('.').pop() ?? field;
  const names: Record<string, string> = {
    target: x.blocks.target, prefix: x.targets.prefix, vm: x.targets.vm, account: x.targets.account, list: x.targets.list, owner: x.vms.owner, addresses: x.vms.columns.addresses,
    kind: x.block.kind, direction: x.block.direction, ports: x.block.ports, rate: x.block.rate, reason: x.block.reason, note: x.block.note, public_note: x.block.publicNote, redirect_to: x.block.redirectTo,
    starts_at: x.block.start, ends_at: x.block.end, duration: x.block.end, confirm_within: x.block.confirmWithin, force: x.block.force, name: x.access.name, user: x.login.user,
    password: x.login.password, code: x.codes.code, new: x.access.new, old: x.access.old, scope: x.user.scope, expires_at: x.access.expires, zone: x.nodes.zone, ttl: x.join.ttl, url: 'URL',
    src: x.explain.src, dst: x.explain.dst, port: x.explain.port,
    ...Object.assign({}, ...features.map((f) => own(f.texts.en).fields)),
    max_vms: x.settings.maxVMs, max_addresses: x.settings.maxAddresses, redirect_title: x.settings.title, redirect_text: x.settings.text, redirect_link: x.settings.link,
  };
  return names[last] ?? last.replaceAll('_', ' ');
}

const predicate = /^(is|are|was|has|have|must|needs?|wants?|can|can't|does|may|gives?|names?|expected|unexpected|validation)\b/;

/** Returns the error of a field as a sentence. If the message has no subject, that is the name of the field. */
export function aboutField(f: Pick<FieldError, 'location' | 'message'>): string {
  return predicate.test(f.message) && f.location ? `${label(f.location)}: ${f.message}` : f.message;
}

/** Returns a refusal in the page's language; undefined if the page only has the server's English text. */
export const ownRefusal = (p: Problem): string | undefined => t().errors.own?.refusal(p, label);

/** Returns the warning about a block, in the page's language if possible. */
export const warningOf = (b: Block | undefined | null): string => (b?.warning && t().errors.own?.warning(b)) || (b?.warning ?? '');

/** Returns the reason why a node may not enforce its state, in the page's language if possible. */
export const whyOf = (x: { why?: string | undefined; why_code?: string | undefined }): string => t().errors.own?.why[x.why_code ?? ''] ?? x.why ?? '';

/** Whether a block was refused because only an admin may block so many VMs. Auto-revert does not help then. */
export const needsAdmin = (p: Problem | undefined): boolean => p?.code === 'too_many' && !!p.facts?.max_vms && !p.facts.max_addresses;

/** Returns the text of a refusal for people: without the path of the field, and without advice for programs. */
export function refusal(p: Problem): string {
  const own = ownRefusal(p);
  // Force overrides all reasons at once, so none may be hidden, even if it has no translation.
  const [first, others] = p.code === 'too_many' ? p.detail.split('. Also: ') : [p.detail];
  const also = others ? ' ' + sentence(others) : '';
  if (own) return own + also;
  let s = first!;
  const m = /^(?:body\.)?([a-z_]+(?:\.[a-z_]+|\[\d+\])*): (?=\S)/.exec(s);
  if (m) s = aboutField({ location: m[1]!, message: s.slice(m[0].length) });
  if (p.code === 'too_many') s = s.split(m?.[1] === 'prefixes' ? '; the list stays' : '; ')[0]!;
  return sentence(s) + also;
}

/** Makes the text begin with a capital letter and end with a full stop. */
export function sentence(s: string): string {
  return s.charAt(0).toUpperCase() + s.slice(1) + (/[.!?…]$/.test(s) ? '' : '.');
}
