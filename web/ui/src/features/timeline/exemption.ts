// Sentences about exemptions. Their texts are not in en.ts, which is part of the page's first load.
import { language } from '../../lib/i18n.svelte';
import { kindName } from '../../lib/incidents';
import { effectOf, reasonOf } from '../../lib/restriction';
import { visible } from '../../lib/text';
import { local } from '../../lib/time';
import type { Moment } from '../../lib/types';
import { SUBJECT as S } from './subject';

const en = {
  began: (cause: string, end: string) => `${S} was exempted from ${cause}${end && ` until ${end}`}.`,
  changed: (cause: string, end: string) => `The exemption of ${S} from ${cause} was changed${end && `; it ends ${end}`}.`,
  ended: (cause: string) => `The exemption of ${S} from ${cause} ended.`,
  timeToPay: {
    began: (end: string) => `${S} got time to pay until ${end}.`,
    changed: (end: string) => `The time to pay of ${S} now ends ${end}.`,
    ended: () => `The time to pay of ${S} ended.`,
  },
  many: (n: number) => `${n} exemptions`,
  bulk: { began: `${S} were granted.`, changed: `${S} were changed.`, ended: `${S} ended.` },
  block: (id: string) => `block ${id}`,
  blocks: (why: string) => `blocks ${why}`,
  incident: (kind: string) => `responses to “${kind}”`,
  list: (name: string) => `the list ${name}`,
  rule: (effect: string) => `“${effect}”`,
  withinLimits: ' (within limits)',
  newBlocks: 'new blocks for an unpaid bill',
  bans: 'bans',
  limits: 'rate limits on all VMs',
};

const ru: typeof en = {
  began: (cause, end) => `Для ${S} сделано исключение из ${cause}${end && ` до ${end}`}.`,
  changed: (cause, end) => `Для ${S} изменено исключение из ${cause}${end && `; оно действует до ${end}`}.`,
  ended: (cause) => `Для ${S} закончилось исключение из ${cause}.`,
  timeToPay: {
    began: (end) => `Для ${S} дана отсрочка оплаты до ${end}.`,
    changed: (end) => `Отсрочка оплаты для ${S} теперь действует до ${end}.`,
    ended: () => `Отсрочка оплаты для ${S} закончилась.`,
  },
  many: (n) => `Исключения (${n})`,
  bulk: { began: `${S} добавлены.`, changed: `${S} изменены.`, ended: `${S} закончились.` },
  block: (id) => `блокировки ${id}`,
  blocks: (why) => `блокировок ${why}`,
  incident: (kind) => `мер по инцидентам «${kind}»`,
  list: (name) => `списка ${name}`,
  rule: (effect) => `правила «${effect}»`,
  withinLimits: ' (в заданных пределах)',
  newBlocks: 'новых блокировок за неоплату',
  bans: 'банов',
  limits: 'общих ограничений скорости',
};

type Exemption = NonNullable<Moment['exemption']>;

function causeOf({ source, from }: Exemption, x: typeof en): string {
  if (source === 'do_not_block_until') return x.newBlocks;
  if (from.block) return x.block(visible(from.block, 30));
  if (from.bans) return x.bans;
  if (from.incident) return x.incident(kindName(from.incident)) + (from.rate || from.remote ? x.withinLimits : '');
  if (from.ports) {
    const direction = from.direction === 'in' || from.direction === 'out' ? from.direction : 'both';
    return x.rule(effectOf({ shape: 'ports', direction, ports: from.ports }));
  }
  if (from.on?.all_vms) return x.limits;
  return from.on?.list ? x.list(visible(from.on.list, 40)) : x.blocks(reasonOf(from.reason ?? ''));
}

/** The text for a moment of an exemption. That of a bulk action comes with its own subject. */
export function exemptionSentence(m: Moment, e: Exemption): { text: string; subject?: string; to?: string } {
  const x = { en, ru }[language.lang];
  const event = m.event === 'began' || m.event === 'ended' ? m.event : 'changed';
  if (m.count) return { text: x.bulk[event], subject: x.many(m.count), to: '' };
  const end = e.ends_at ? local(e.ends_at, language.lang) : '';
  const isTimeToPay = e.from.reason === 'unpaid' && e.source === 'grant' && end !== '';
  return { text: isTimeToPay ? x.timeToPay[event](end) : x[event](causeOf(e, x), end) };
}
