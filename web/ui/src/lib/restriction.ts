// Words for what a block does. They follow from its shape, so a further shape fails the type check until it has them.
import { t } from './i18n.svelte';
import { portText, rateText, visible } from './text';
import type { Block, Direction, Effect, Peers, PolicyResponse, Port, Restriction, Shape } from './types';

type Wording = 'cutOff' | 'restriction' | 'gate' | 'filter';
const wordings: Record<Shape, Wording> = {
  drop: 'cutOff', reject: 'cutOff', redirect: 'cutOff', new_only: 'cutOff',
  ports: 'restriction', public_ports: 'restriction', limit: 'restriction', public_limit: 'restriction',
  gate: 'gate',
  keep_out: 'filter', keep_out_new: 'filter', keep_out_ports: 'filter', allow_only: 'filter',
};

/** A block, an effect, or nothing while it is being read. */
export type Shaped = { shape?: Shape | undefined } | null | undefined;

export const wordingOf = (b: Shaped): Wording => wordings[b?.shape ?? 'drop'];

/** Returns the texts for a block's buttons, dialogs and outcomes. */
export const wordsFor = (b: Shaped) => t().wordings[wordingOf(b)];

/** Returns the texts for several blocks. They are those of a protection only if all blocks protect. */
export const wordsAmong = (blocks: Block[]) => wordsFor(blocks.find((b) => !b.protects) ?? blocks[0]);

/** Returns the icon and the colour class of an active block. */
export const markOf = (b: { protects?: boolean | undefined } | undefined) =>
  b?.protects ? ({ icon: 'shield', look: 'protects' } as const) : ({ icon: 'ban', look: 'blocked' } as const);

const isMail = (p: Port) => p.protocol === 'tcp' && (!p.to || p.to === p.from) && [25, 465, 587].includes(p.from ?? 0);
const portsText = (ports: Port[] = []) => ports.map(portText).join(', ');
const publicOnly = (text: string) => `${text} (${t().quota.publicOnly})`;
const andMore = (names: string[], more = 0) => [...names, ...(more > 0 ? [t().effects.more(more)] : [])].join(', ');

function sendersText({ list, prefixes = [] }: Peers = {}): string {
  const named = 3;
  return list ? t().filters.list(visible(list, 40)) : andMore(prefixes.slice(0, named), prefixes.length - named);
}

type Terms = Pick<Effect, 'shape' | 'direction' | 'ports' | 'rate' | 'from' | 'except_from' | 'family' | 'addresses' | 'more_addresses'>;
type Phrases = Omit<ReturnType<typeof t>['clauses'], 'reasons' | 'otherReason'>;

function phraseOf(e: Terms, x: Phrases): string {
  const { filters } = t();
  const closed = () => (e.ports?.every(isMail) ? x.mail[e.direction] : x.ports(portsText(e.ports), e.direction));
  const limited = () => x.limit(rateText(e.rate ?? {}), e.direction);
  switch (e.shape) {
    case 'drop':
    case 'reject': return x.closed[e.direction];
    case 'redirect': return x.redirect;
    case 'new_only': return x.newOutgoing;
    case 'ports': return closed();
    case 'public_ports': return publicOnly(closed());
    case 'limit': return limited();
    case 'public_limit': return publicOnly(limited());
    case 'gate': return x.gate;
    case 'keep_out': return filters.from(sendersText(e.from));
    case 'keep_out_new': return filters.newFrom(sendersText(e.from));
    case 'keep_out_ports': return filters.closedFor(portsText(e.ports), sendersText(e.from));
    case 'allow_only': return filters.openFor(portsText(e.ports), sendersText(e.except_from));
  }
}

/** Describes an effect, with the addresses to which it is limited. */
function describe(e: Terms, x: Phrases): string {
  const place = e.family ? { ipv4: 'IPv4', ipv6: 'IPv6' }[e.family] : andMore(e.addresses ?? [], e.more_addresses);
  return place ? x.on(phraseOf(e, x), place) : phraseOf(e, x);
}

/** Describes all effects on a VM, for example "outgoing mail closed". */
export const stopped = (r: Restriction): string[] => r.effects.map((e) => describe(e, t().effects));

/** Describes an effect as a clause of a sentence, for example "outgoing mail is closed". */
export const clauseOf = (e: Terms): string => describe(e, t().clauses);

/** Describes the effect of a block on its target: cut off, mail closed, 10 Mbit/s. */
export function effectOf(b: Terms): string {
  const { effects, restriction: { full } } = t();
  return phraseOf(b, { ...effects, closed: { ...effects.closed, both: full }, redirect: full, newOutgoing: effects.newOnly });
}

/** Names the type of a block, for example "Close ports". */
export function typeOf({ shape }: { shape: Shape }): string {
  const { kinds } = t();
  switch (shape) {
    case 'drop':
    case 'reject':
    case 'redirect':
    case 'ports':
    case 'limit':
    case 'gate': return kinds[shape];
    case 'new_only': return kinds.drop;
    case 'public_ports': return publicOnly(kinds.ports);
    case 'public_limit': return publicOnly(kinds.limit);
    case 'keep_out':
    case 'keep_out_new':
    case 'keep_out_ports':
    case 'allow_only': return t().wordings.filter.name;
  }
}

/** Returns the senders, rate, ports or server of a block, as briefly as possible. */
export function does(b: Block): string {
  if (wordingOf(b) === 'filter') return effectOf(b);
  return b.rate ? rateText(b.rate) : portsText(b.ports) || (b.redirect_to ?? '');
}

/** Says which packets a block applies to, for example "both ways". */
export function directionOf(b: { shape: Shape; direction: string }, names: Record<Direction, string> = t().directions): string {
  if (b.shape === 'new_only') return t().blocks.newOnly;
  return names[wordingOf(b) === 'gate' ? 'in' : (b.direction as Direction)];
}

/** Returns the reason of a block as a part of a sentence, for example "for abuse". */
export const reasonOf = (reason: string): string => t().clauses.reasons[reason] ?? t().clauses.otherReason(visible(reason, 30));

/** Says what a block does and why, for example "outgoing mail closed (abuse)". It is the title of the block, after its target. */
export function summaryOf(b: Block): string {
  const effect = effectOf(b) === t().restriction.full ? t().blocks.fullBlock : effectOf(b);
  return b.reason === 'manual' ? effect : `${effect} (${t().reasons[b.reason] ?? b.reason})`;
}

/** Whether a policy or a quota has set a block. Its note is then not written for people. */
export const isAutomatic = (b: { actor?: string | undefined }): boolean => /^(policy|quota):/.test(b.actor ?? '');

/** Whether one of the acting responses keeps moving the end of a block. It no longer does once a person has changed that end. */
export function isRenewed(b: Block, acting: PolicyResponse[]): boolean {
  // The response to an attack on a network does not list its gates.
  const has = (a: PolicyResponse) => (a.network ? b.note?.includes(a.incident) : a.blocks?.includes(b.id));
  return b.state === 'active' && acting.some((a) => has(a) && Date.parse(a.until ?? '') === Date.parse(b.ends_at ?? ''));
}
