import { t } from './i18n.svelte';
import { portText, rateText } from './text';
import type { Block, Effect, Port, Restriction } from './types';

const isMail = (p: Port) => p.protocol === 'tcp' && (!p.to || p.to === p.from) && [25, 465, 587].includes(p.from ?? 0);

/** Describes an effect of a block on a VM, for example "outgoing mail closed". */
function effectText(e: Effect): string {
  const texts = t().effects;
  let text = texts.closed[e.direction];
  if (e.kind === 'gate') text = texts.gate;
  else if (e.rate) text = rateText(e.rate);
  else if (e.ports?.length) text = texts.ports(e.ports.every(isMail) ? texts.mail : e.ports.map(portText).join(', '), e.direction);
  const where = e.family ? { ipv4: 'IPv4', ipv6: 'IPv6' }[e.family] : [...(e.addresses ?? []), ...(e.more_addresses ? [texts.more(e.more_addresses)] : [])].join(', ');
  return where ? texts.of(where, text) : text;
}

/** Describes the effect of a block on its target: cut off, mail closed, 10 Mbit/s. */
export function effectOf(b: Pick<Block, 'kind' | 'direction' | 'ports' | 'rate'>): string {
  if (b.kind === 'redirect' || (b.direction === 'both' && (b.kind === 'drop' || b.kind === 'reject'))) return t().restriction.full;
  return effectText({ kind: b.kind, direction: b.direction, ...(b.ports ? { ports: b.ports } : {}), ...(b.rate ? { rate: b.rate } : {}) });
}

/** Describes all effects on a VM that is partly blocked, in the page's language. */
export function stopped(r: Restriction): string[] {
  return r.effects.map(effectText);
}

/** Says what several new blocks have done: nothing yet, if they are planned. */
export function severalText(made: Block[]): string {
  if (made.every((b) => b.state === 'pending')) return t().block.severalPlanned(made.length);
  return t().block.severalDone(made.length);
}
