import { get } from './api';
import { hitsIn } from './choices';
import { language, t } from './i18n.svelte';
import { labelled, looksLikePrefix, nameOf, short, vmTitle } from './text';
import { local, timeZone, withWeekday } from './time';
import { timeProblem } from './typedTime.svelte';
import type { AddressAt, SearchResult, Target, Tenancy, VM } from './types';

/** The icon of each kind of hit. */
export const hitIcons = { vm: 'vms', prefix: 'globe', account: 'user', list: 'list', node: 'nodes', block: 'ban', past: 'clock', service: 'globe' } as const;

/** A hit of a search. */
export interface Hit {
  /** past: an earlier or present owner of the address that was searched for. */
  kind: keyof typeof hitIcons;
  id: string;
  name: string;
  hint: string;
  blocked: boolean;
  /** Only a label matches. Customers choose labels, so such a hit is never preselected as a target. */
  byLabel?: boolean;
  /** Of a VM. */
  addresses?: string[];
  /** The kind of a service. */
  service?: string;
  /** Of a past hit: the id of the VM, if the same owner still has it and the address. */
  vm?: string | undefined;
}

export interface Hits {
  hits: Hit[];
  /** Set if the search was for an address at a time: how the time was read, or why there is no answer. */
  note?: { text: string; bad: boolean };
}

/** Whether a word of a search is in one of the labels, and in none of the other texts. */
function needsLabel(q: string, labels: (string | undefined)[], texts: string[]): boolean {
  const has = (list: (string | undefined)[], word: string) => list.some((text) => text?.toLowerCase().includes(word));
  return q.toLowerCase().split(/\s+/).some((word) => has(labels, word) && !has(texts, word));
}

function vmHit(v: VM, q: string): Hit {
  const gone = v.state === 'gone' ? t().vmStates.gone : '';
  const hint = [gone, v.addresses.slice(0, 2).map(short).join(', '), labelled(v.owner, v.owner_label)].filter(Boolean).join(' · ');
  const byLabel = needsLabel(q, [v.label, v.owner_label], [v.id, v.name, v.owner, ...v.addresses]);
  return { kind: 'vm', id: v.id, name: vmTitle(v), hint, byLabel, blocked: v.blocked && !v.restriction.only_protects, addresses: v.addresses };
}

function pastHit(had: Tenancy): Hit {
  const day = (at: string) => local(at, language.lang);
  const hint = `${had.earlier ? '' : day(had.from)} – ${had.until ? day(had.until) : t().past.now}`;
  const name = [had.owner, had.name || had.vm].filter(Boolean).join(' · ');
  return { kind: 'past', id: had.owner ?? '', name, hint, blocked: false, vm: had.until ? undefined : had.vm };
}

/** Finds who had an address at a time. It never falls back to the present owner, who may be another customer. */
async function findOwners({ address, text, time }: AddressAt, signal?: AbortSignal): Promise<Hits> {
  const { at, until } = time;
  if (!at) return { hits: [], note: { text: `“${text}”: ${timeProblem(time)}`, bad: true } };
  const ends = until && Date.parse(until) - Date.parse(at) > 60_000 ? [at, until] : [at];
  const asked = t().past.asked(short(address), ends.map((end) => withWeekday(end, language.lang)).join(' – '));
  const r = await get<{ items: Tenancy[]; since?: string }>('/v1/owners', { address, at, until }, signal ? { signal } : {});
  const recorded = r.since && new Date(at) >= new Date(r.since);
  const answer = r.items.length ? '' : `: ${recorded ? t().past.nobodyThen : t().past.unknownThen}`;
  return { hits: r.items.map(pastHit), note: { text: asked + answer, bad: false } };
}

const search = (q: string, signal?: AbortSignal) =>
  get<SearchResult>('/v1/search', { q, limit: 8, zone: timeZone() }, signal ? { signal } : {});

/** Whether a pasted text is an address with a time, even with one that is not understood, and not a list or a log line. */
export async function isAddressAt(pasted: string): Promise<boolean> {
  const text = pasted.trim();
  if (text.length > 255 || text.includes('\n')) return false;
  const asked = (await search(text)).address_at;
  if (!asked) return false;
  return !!asked.time.at || (text.length < 60 && /\d[:./-]\d/.test(asked.text) && (await hitsIn(text)).length === 1);
}

/** Finds VMs, addresses, nodes, lists, accounts, apps and blocks by any part of their names. Objects whose id is exactly the text come first. */
export async function find(q: string, signal?: AbortSignal): Promise<Hits> {
  const r = await search(q, signal);
  const hits = [
    ...r.vms.map((v) => vmHit(v, q)),
    ...r.addresses.map((a): Hit => ({ kind: 'prefix', id: a.prefix, name: short(a.prefix), hint: a.vms.join(', '), blocked: a.blocks.length > 0 })),
    ...r.addresses.flatMap((a) => (a.had ?? []).map(pastHit)),
    ...r.accounts.map((a): Hit => ({
      kind: 'account', id: a.id, name: labelled(a.id, a.label), hint: t().map.vms(String(a.vms)), blocked: false,
      byLabel: !a.id.toLowerCase().includes(q.trim().toLowerCase()),
    })),
    ...(r.services ?? []).map((s): Hit => ({ kind: 'service', service: s.kind, id: s.name, name: s.name, hint: [s.hosts?.[0], s.account].filter(Boolean).join(' · '), blocked: false })),
    ...r.lists.map((l): Hit => ({ kind: 'list', id: l.name, name: l.name, hint: '', blocked: false })),
    ...r.nodes.map((n): Hit => ({ kind: 'node', id: n.id, name: n.name || n.id, hint: n.name && n.name !== n.id ? n.id : '', blocked: false })),
    ...r.blocks.map((b): Hit => ({ kind: 'block', id: b.id, name: b.id, hint: [nameOf(b), b.reason].join(' · '), blocked: b.state === 'active' && !b.protects })),
  ];
  // "192.0.2.7 alice" is a search for two words if it has hits, but half a date must not find the present owner.
  const asked = r.address_at;
  if (asked && (asked.time.at || !hits.length || /^\d/.test(asked.text))) return findOwners(asked, signal);
  const exact = (h: Hit) => (h.kind === 'block' || h.kind === 'account') && h.id.toLowerCase() === q.toLowerCase();
  return { hits: [...hits.filter(exact), ...hits.filter((h) => !exact(h))] };
}

/** Converts a hit to the target of a block. */
export function asTarget(h: Hit): Target | null {
  switch (h.kind) {
    case 'vm':
      return { vm: h.id };
    case 'past':
      return h.vm ? { vm: h.vm } : null;
    case 'prefix':
      return { prefix: h.id };
    case 'account':
      return { account: h.id };
    case 'list':
      return { list: h.id };
    default:
      return null;
  }
}

/** An address or a prefix as it was typed. */
export function typedPrefix(q: string): Hit {
  return { kind: 'prefix', id: q, name: q, hint: '', blocked: false };
}

/**
 * The targets for a block that fit what was typed. For an address, the VMs that have it come first: a block on the address alone leaves their
 * other addresses open. For a network, the network comes first.
 */
export async function findTargets(q: string, signal?: AbortSignal): Promise<Hits> {
  const found = await find(q, signal);
  if (found.note) return found;
  const hits = found.hits.filter((h) => h.kind !== 'past' && asTarget(h)).sort((a, b) => Number(!!a.byLabel) - Number(!!b.byLabel));
  if (!looksLikePrefix(q)) return { hits };
  const typed = hits.find((h) => h.kind === 'prefix') ?? typedPrefix(q); // in the answer of the API, the prefix that was searched for comes first
  const has = (h: Hit) => h.kind === 'vm' && (!short(typed.id).includes('/') || !!h.addresses?.includes(typed.id));
  return { hits: [...hits.filter(has), typed, ...hits.filter((h) => h !== typed && !has(h))] };
}
