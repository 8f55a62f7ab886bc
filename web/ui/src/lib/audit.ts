// Describes audit records for people. A stored record has only a code such as object.put, and ids.
import { actions, incidentEvents, kinds, labels, problemEvents, requests, success, translated, verbs } from '../texts/audit';
import { t } from './i18n.svelte';
import type { AuditRecord, Target } from './types';

/** The fields of a record's object that the list shows. Which of them exist depends on the kind of the object. */
interface Fields {
  target?: Target;
  vm?: string;
  account?: string;
  name?: string;
  user?: string;
  kind?: string;
  ended?: string;
  status?: number;
  problems?: Record<string, unknown>;
}

/** Splits the object of an object.put or object.delete into its kind and id. Other records have no kind. */
function objectOf({ action, object = '' }: AuditRecord): { kind: string; id: string } {
  if (!action.startsWith('object.')) return { kind: '', id: object };
  const [kind = '', ...id] = object.split('/');
  return { kind, id: id.join('/') };
}

/** The objects of features have their fields in data, as JSON text. */
function fieldsOf(version: unknown): Fields {
  const { data } = (version ?? {}) as { data?: unknown };
  if (typeof data !== 'string') return version ?? {};
  try {
    return (JSON.parse(data) as Fields | null) ?? {};
  } catch {
    return {}; // the data is binary
  }
}

function objectActionText(r: AuditRecord): string {
  const { kind, id } = objectOf(r);
  const [before, after] = [fieldsOf(r.before), fieldsOf(r.after)];
  const noun = kinds[kind] ?? [kind, kind];
  if (r.action === 'object.delete') return translated(verbs.delete(noun));
  if (['download', 'request', 'routine-request'].includes(kind)) return translated(requests[id] ?? verbs.save(noun));
  if (kind === 'seen') return translated(verbs.acknowledge);
  // A refused or shortened record does not show whether the object existed before.
  if (!r.after) return translated(verbs.save(noun));
  if (kind === 'incident' && !r.before) return translated(incidentEvents.open);
  if (kind === 'incident' && after.ended && !before.ended) return translated(incidentEvents.close);
  if (kind === 'node_trouble') {
    const [was, now] = [Object.keys(before.problems ?? {}), Object.keys(after.problems ?? {})];
    if (now.some((code) => !was.includes(code))) return translated(problemEvents.report);
    if (was.length > now.length) return translated(problemEvents.resolve);
  }
  return translated(r.before ? verbs.update(noun) : verbs.create(noun));
}

/** Names the action of a record, for example "Create policy". An action of a newer version keeps its code. */
export function actionText(r: AuditRecord): string {
  if (r.action.startsWith('object.')) return objectActionText(r);
  return translated(actions[`${r.action}:${r.change ?? ''}`] ?? actions[r.action] ?? [r.action, r.action]);
}

/** A name that actionText returns, the API's parameter action for it, and whether its object is new. */
export type ActionName = { name: string; code: string; age?: 'new' | 'old' | undefined };

export function actionNames(): ActionName[] {
  const names: ActionName[] = Object.entries(actions).map(([code, text]) => ({ name: translated(text), code }));
  const add = (text: readonly [string, string], code: string, age?: ActionName['age']) => names.push({ name: translated(text), code, age });
  for (const [id, text] of Object.entries(requests)) add(text, `object.put:${id}`);
  add(incidentEvents.open, 'object.put:incident', 'new');
  add(incidentEvents.close, 'object.put:incident', 'old');
  for (const text of Object.values(problemEvents)) add(text, 'object.put:node_trouble');
  add(verbs.acknowledge, 'object.put:seen');
  for (const [kind, noun] of Object.entries(kinds)) {
    add(verbs.create(noun), `object.put:${kind}`, 'new');
    add(verbs.update(noun), `object.put:${kind}`, 'old');
    add(verbs.save(noun), `object.put:${kind}`);
    add(verbs.delete(noun), `object.delete:${kind}`);
  }
  return names;
}

/** Returns the API's parameter action for a typed name or code. */
export function actionFilter(typed: string): string {
  return actionNames().find(({ name }) => name.toLowerCase() === typed.toLowerCase())?.code ?? typed;
}

/** Returns the API's parameter actor for a typed name. */
export function actorFilter(typed: string): string {
  return labels.anonymous.some((word) => word === typed.toLowerCase()) ? 'anonymous' : typed;
}

/** Returns the API's parameter outcome for a typed result. */
export function outcomeFilter(typed: string): string {
  return success.includes(typed.toLowerCase()) ? 'done' : typed;
}

/** Returns the query of the export's link. The export of a whole period has the bans too, because only then can its chain be verified. */
export function exportQuery(filters: Record<string, string>, withBans: boolean): string {
  const given = Object.entries(filters).filter(([, value]) => value);
  if (!withBans && given.some(([name]) => name !== 'since' && name !== 'until')) given.push(['ban', 'false']);
  return given.length ? `?${new URLSearchParams(given).toString()}` : '';
}

/** Returns the known users and the addresses of refused logins, or null for another record. Its actor is only the node that counted them. */
export function refusedLogins(r: AuditRecord): { users: string; addresses: string } | null {
  const { logins } = (r.asked ?? {}) as { logins?: { user?: string; from?: string }[] };
  if (r.action !== 'session.login' || !logins) return null;
  const list = (field: 'user' | 'from') => [...new Set(logins.map((login) => login[field]).filter(Boolean))].join(', ');
  return { users: list('user'), addresses: list('from') };
}

/** Returns the VM, account or address that a record is about, if it has one, and a text that identifies the object. */
export function subjectOf(r: AuditRecord): { target?: Target | undefined; name?: string | undefined; text: string } {
  const { kind, id } = objectOf(r);
  const fields = fieldsOf(r.after ?? r.before ?? r.asked);
  if (r.action.startsWith('block.')) return { target: fields.target, text: id };
  if (r.action.startsWith('vm.') && id) return { target: { vm: id }, name: fields.name, text: '' };
  if (r.action.startsWith('session.')) return { text: refusedLogins(r)?.users ?? (fields.user || id) };
  if ((kind === 'incident' || kind === 'answer') && fields.vm) {
    return { target: { vm: fields.vm }, name: fields.name, text: t().incidents.kinds[fields.kind ?? ''] ?? id };
  }
  if (kind.endsWith('request') && fields.status) return { text: `${id} (HTTP ${fields.status})` };
  // The id of an account's setting may be a hash, so the account is taken from the content.
  if (kind && id.startsWith('vm:')) return { target: { vm: fields.vm || id.slice('vm:'.length) }, text: '' };
  if ((id.startsWith('account:') || kind === 'account-profile') && fields.account) return { target: { account: fields.account }, text: '' };
  return { text: id };
}
