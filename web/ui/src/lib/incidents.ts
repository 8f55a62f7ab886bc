import { get, path } from './api';
import { accountTitle } from './accountNames.svelte';
import { language, t } from './i18n.svelte';
import type { IconName } from './icons';
import { isHeldBack, quotas } from './incidentKinds';
import type { Bar } from './lanes';
import { clauseOf, markOf, reasonOf, typeOf, wordsFor } from './restriction';
import { href } from './router.svelte';
import { bytes, num, visible } from './text';
import type { Block, Detailed, FixedClaim, FixedList, Listed, PolicyResponse, Move, Target, VM } from './types';
import { who } from './who';

/** Abuse by a VM, or an attack on one. */
export type Incident = Listed;

/** An incident with all its details. */
export type IncidentDetails = Detailed;

export { abuses, allAttacks, attacks, quotas, reported } from './incidentKinds';

export const kindName = (kind: string) => t().incidents.kinds[kind] ?? kind;

/** A peak, threshold or rate with its unit. Those of quotas are in GB, which would round small ones to nothing. */
export const amountOf = (kind: string, value: number) =>
  quotas.includes(kind) ? bytes(value * 1e9) : `${num(Math.round(value), language.lang)} ${t().incidents.units[kind] ?? ''}`;

/** What is known of a case: "confirmed: 4,210 connections to SSH and RDP in five minutes". Empty for other incidents. */
export function checkText({ case: c, kind, peak }: Pick<Incident, 'case' | 'kind' | 'peak'>): string {
  if (!c) return '';
  const x = t().incidents;
  const count = x.units[kind] && (c.check !== 'not_measurable' || peak > 0) ? `: ${num(Math.round(peak), language.lang)} ${x.units[kind]}` : '';
  return x.checks[c.check] + count + (c.confirmed_by ? `; ${x.confirmedBy(visible(who(c.confirmed_by), 40))}` : '');
}

/** Whether a block stops an incident's traffic, or a gate holds it back. */
export const isHandled = (i: Pick<Incident, 'blocked' | 'gate_effect'>) => i.blocked || isHeldBack(i);

/** Returns the subject of an incident: a VM, or an account or network if the incident is about all of its VMs together. */
export function whom(i: Pick<Incident, 'vm' | 'name' | 'owner' | 'network'>): { name: string; href: string; target: Target } {
  if (i.network) return { name: i.network, href: `/vms?search=${encodeURIComponent(i.network)}`, target: { prefix: i.network } };
  if (i.vm) return { name: i.name || i.vm, href: href('vms', i.vm), target: { vm: i.vm } };
  const account = i.owner ?? '';
  return { name: `${t().vms.owner} ${accountTitle(account)}`, href: href('accounts', account), target: { account } };
}

/** An incident as a bar on a line of time. */
export function barOf(i: Incident): Bar {
  return { id: i.id, from: Date.parse(i.began) / 1000, to: i.ended ? Date.parse(i.ended) / 1000 : null, text: kindName(i.kind), href: href('incidents', i.id) };
}

type Links = NonNullable<NonNullable<VM['details']>['move']>;

/** An incident with what is known elsewhere: its blocks as they are now, and where the VM was. */
export interface Story {
  details: IncidentDetails;
  blocks: Block[];
  /** When the customer said that it is fixed. */
  claims: FixedClaim[];
  moves: Move[];
  /** The VM's last move by Palisade, if somebody asked for it during the incident. */
  asked?: Links['moved'];
  /** Where the VM got second addresses during the incident. */
  seconds: Links['links'];
}

export async function readStory(id: string, signal: AbortSignal): Promise<Story> {
  const details = await get<IncidentDetails>(path('incidents', id), undefined, { signal });
  // The VM and old blocks may have been forgotten; the incident stays.
  const known = <T>(what: Promise<T>) => what.catch(() => null);
  const [responses, claims] = await Promise.all([
    details.case ? known(get<{ items: PolicyResponse[] }>('/v1/answers', undefined, { signal })) : null,
    known(get<FixedList>('/v1/fixed', { all: true }, { signal })),
  ]);
  // A case does not list the blocks of its policy.
  const ids = new Set([...(details.blocks ?? []).map((b) => b.block), ...(details.active_blocks ?? []), ...(responses?.items.find((a) => a.incident === id)?.blocks ?? [])]);
  const [vm, ...blocks] = await Promise.all([
    details.vm ? known(get<VM>(path('vms', details.vm), undefined, { signal })) : null,
    ...[...ids].map((block) => known(get<Block>(path('blocks', block), undefined, { signal }))),
  ]);
  const meanwhile = (at: string) => at >= details.began && (!details.ended || at <= details.ended);
  const { moved, links = [] } = vm?.details?.move ?? {};
  return {
    details, blocks: blocks.filter((b) => b !== null), moves: (vm?.history ?? []).filter((m) => m.type === 'vm.moved' && meanwhile(m.at)),
    claims: claims?.items.filter((c) => c.incident === id) ?? [],
    asked: moved && meanwhile(moved.began) ? moved : undefined, seconds: links.filter((l) => l.second && meanwhile(l.since)),
  };
}

/** Something that happened in an incident. */
export interface Chapter {
  at: string;
  icon: IconName;
  look: string;
  text: string;
  by?: string;
  href?: string;
}

/** What happened, in the order of time. ended is the text of its end. */
export function chaptersOf({ details, blocks, claims, moves, asked, seconds }: Story, ended: string): Chapter[] {
  const x = t().incidents.story;
  const out: Chapter[] = [{ at: details.began, icon: 'siren', look: 'bad', text: details.case ? t().incidents.began : x.began(kindName(details.kind)) }];
  if (details.seen) out.push({ at: details.seen.at, icon: 'search', look: 'muted', text: details.seen.packets ? x.looked(details.seen.packets, visible(details.seen.node, 40)) : x.notLooked(visible(details.seen.problem ?? '', 200)) });
  for (const m of moves) out.push({ at: m.at, icon: 'move', look: 'move', text: x.moved(visible(m.node ?? '', 40)) });
  if (asked) out.push({ at: asked.began, icon: 'move', look: 'move', text: x.asked(visible(asked.to, 40)), by: asked.by });
  if (asked?.state === 'failed') out.push({ at: asked.ended ?? asked.began, icon: 'warn', look: 'warn', text: x.notMoved(visible(asked.to, 40), visible(asked.why ?? '', 200)) });
  for (const l of seconds) out.push({ at: l.since, icon: 'move', look: 'ok', text: x.second(l.second ?? '') });
  for (const c of claims) out.push({ at: c.at, icon: 'user', look: 'warn', text: t().needs.fixed(visible(c.account, 40), '') });
  const listed = details.blocks ?? [];
  const unlisted = blocks.filter((b) => !listed.some((l) => l.block === b.id));
  for (const b of [...listed, ...unlisted.map((u) => ({ block: u.id, since: u.since ?? u.created_at, reason: u.reason, by: u.actor }))]) {
    const now = blocks.find((y) => y.id === b.block);
    const to = href('blacklist', b.block);
    const words = wordsFor(now);
    out.push({ at: b.since, ...markOf(now), text: words.wasSet(reasonOf(b.reason), now ? clauseOf(now) : ''), by: b.by, href: to });
    if (now?.lifted_at) out.push({ at: now.lifted_at, icon: 'unlock', look: 'ok', text: words.wasLifted(reasonOf(b.reason)), by: now.lifted_by ?? '', href: to });
    else if (now?.state === 'ended' && now.ends_at) out.push({ at: now.ends_at, icon: 'unlock', look: 'ok', text: words.expired(reasonOf(b.reason)), href: to });
  }
  if (details.ended) out.push({ at: details.ended, icon: 'check', look: 'ok', text: details.case && !details.end_reason ? x.closed : ended });
  return out.sort((a, b) => Date.parse(a.at) - Date.parse(b.at));
}

/** A block as a bar on a line of time. */
export function barOfBlock(b: Block): Bar {
  const end = b.lifted_at ?? b.ends_at;
  return { id: b.id, from: Date.parse(b.since ?? b.started_at ?? b.created_at) / 1000, to: end ? Date.parse(end) / 1000 : null, text: `${typeOf(b)}, ${t().reasons[b.reason] ?? visible(b.reason, 30)}`, href: href('blacklist', b.id), look: markOf(b).look };
}
