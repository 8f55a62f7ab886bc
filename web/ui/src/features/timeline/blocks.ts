// Sentences about filters and pauses. Their texts are not in en.ts, which is part of the page's first load.
import { language } from '../../lib/i18n.svelte';
import { effectOf, wordingOf } from '../../lib/restriction';
import { local } from '../../lib/time';
import type { Effect, Moment, Peers } from '../../lib/types';
import { SUBJECT as S } from './subject';

const en = {
  filterSet: (why: string) => `A filter for ${S} was set ${why}.`,
  nouns: { cutOff: 'block of', restriction: 'block of', gate: 'gate for', filter: 'filter for' },
  paused: (noun: string, why: string, end: string) => `The ${noun} ${S} ${why} was paused${end && ` until ${end}`}.`,
  manyPaused: (why: string, end: string) => `${S} ${why} were paused${end && ` until ${end}`}.`,
};

const ru: typeof en = {
  filterSet: (why) => `Для ${S} ${why} включён фильтр.`,
  nouns: { cutOff: 'блокировки', restriction: 'блокировки', gate: 'защиты', filter: 'фильтра для' },
  paused: (noun, why, end) => `Действие ${noun} ${S} ${why} приостановлено${end && ` до ${end}`}.`,
  manyPaused: (why, end) => `${S} ${why} приостановлены${end && ` до ${end}`}.`,
};

const texts = () => ({ en, ru })[language.lang];

export const filterSet = (why: string): string => texts().filterSet(why);

/** The text for a block, or the blocks of a bulk action, that will return. */
export function paused(m: Moment, why: string): string {
  const x = texts();
  const end = m.until ? local(m.until, language.lang) : '';
  return m.count ? x.manyPaused(why, end) : x.paused(x.nouns[wordingOf(m.effect)], why, end);
}

/** Joins the prefixes into one, so that none is left out: the address that was searched for may be the last. */
const whole = (senders: Peers = {}): Peers => (senders.prefixes ? { prefixes: [senders.prefixes.join(', ')] } : senders);

/** Ends a sentence about a filter with its ports and all of its senders. */
export function withTerms(sentence: string, e: Effect | undefined): string {
  if (!e || wordingOf(e) !== 'filter') return sentence;
  return `${sentence.replace(/\.$/, '')}: ${effectOf({ ...e, from: whole(e.from), except_from: whole(e.except_from) })}.`;
}
