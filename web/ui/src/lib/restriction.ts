import { t } from './i18n.svelte';
import { filterText, portText, rateText, visible } from './text';
import type { Block, Effect, PolicyResponse, Port, Restriction } from './types';

const isMail = (p: Port) => p.protocol === 'tcp' && (!p.to || p.to === p.from) && [25, 465, 587].includes(p.from ?? 0);

/** Returns the addresses to which an effect is limited, or nothing if it applies to all. */
function placeOf(e: Effect): string {
  if (e.family) return { ipv4: 'IPv4', ipv6: 'IPv6' }[e.family];
  return [...(e.addresses ?? []), ...(e.more_addresses ? [t().effects.more(e.more_addresses)] : [])].join(', ');
}

/** Describes an effect of a block on a VM, for example "outgoing mail closed". */
function effectText(e: Effect): string {
  const texts = t().effects;
  let text = texts.closed[e.direction];
  if (e.new_only) text = texts.newOutgoing;
  else if (e.kind === 'gate') text = texts.gate;
  else if (e.rate) text = rateText(e.rate);
  else if (e.ports?.length) text = texts.ports(e.ports.every(isMail) ? texts.mail : e.ports.map(portText).join(', '), e.direction);
  if (e.public_only) text += ` (${t().quota.publicOnly})`;
  const where = placeOf(e);
  return where ? texts.of(where, text) : text;
}

/** Describes the effect of a block on its target: cut off, mail closed, 10 Mbit/s. */
export function effectOf(b: Pick<Block, 'kind' | 'direction' | 'ports' | 'rate' | 'public_only' | 'new_only' | 'from' | 'except_from'>): string {
  if (filterText(b)) return filterText(b);
  if (b.new_only) return t().effects.newOnly;
  if (b.kind === 'redirect' || (b.direction === 'both' && (b.kind === 'drop' || b.kind === 'reject'))) return t().restriction.full;
  return effectText({ kind: b.kind, direction: b.direction, public_only: !!b.public_only, ...(b.ports ? { ports: b.ports } : {}), ...(b.rate ? { rate: b.rate } : {}) });
}

/** Says which packets a block applies to, for example "both ways". */
export const directionOf = (b: { direction: string; new_only?: boolean }): string =>
  b.new_only ? t().blocks.newOnly : (t().directions[b.direction] ?? b.direction);

/** Describes all effects on a VM that is partly blocked, in the page's language. */
export function stopped(r: Restriction): string[] {
  return r.effects.map(effectText);
}

/** Describes an effect as a clause of a sentence, for example "outgoing mail is closed". */
export function clauseOf(e: Effect): string {
  if (filterText(e)) return filterText(e);
  const x = t().clauses;
  let text = x.closed[e.direction];
  if (e.new_only) text = x.newOutgoing;
  else if (e.kind === 'gate' || e.kind === 'redirect') text = x[e.kind];
  else if (e.rate) text = x.limit(rateText(e.rate), e.direction);
  else if (e.ports?.length) text = e.ports.every(isMail) ? x.mail[e.direction] : x.ports(e.ports.map(portText).join(', '), e.direction);
  if (e.public_only) text += ` (${t().quota.publicOnly})`;
  return placeOf(e) ? x.on(text, placeOf(e)) : text;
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
  return b.state === 'active' && acting.some((a) => a.blocks?.includes(b.id) && Date.parse(a.until ?? '') === Date.parse(b.ends_at ?? ''));
}
