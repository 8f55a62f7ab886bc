// The texts of the dialog for unblocking. They are loaded with it, so that the first page stays small.
import { language, type Lang } from '../lib/i18n.svelte';

const en = {
  what: 'Target',
  onlyVM: 'Only this VM',
  onlyAddress: 'Only this address',
  whole: { account: 'The whole account', list: 'The whole list', prefix: 'The whole network' },
  vm: 'VM name or id',
  address: 'Address, network or VM',
  when: 'When',
  choices: { now: 'Now', at: 'At a time', grace: 'Temporarily' },
  excepted: (names: string) => `The block no longer applies to ${names}. The rest stays blocked.`,
  exceptedUntil: (time: string) => `This exemption ends on ${time}.`,
  keptByFeed: 'It survives updates of the list.',
  covers: 'This affects:',
  reblock: (who: string) => `The next billing sync (${who}) will block it again if it is still listed.`,
  maxGrace: (length: string) => `You can grant a grace period of up to ${length}.`,
  grant: 'Grant a grace period',
};

const ru: typeof en = {
  what: 'Что',
  onlyVM: 'Только эту машину',
  onlyAddress: 'Только этот адрес',
  whole: { account: 'Все машины клиента', list: 'Весь список', prefix: 'Всю сеть' },
  vm: 'Имя или id машины',
  address: 'Адрес, сеть или машина',
  when: 'Когда',
  choices: { now: 'Сейчас', at: 'В заданное время', grace: 'На время' },
  excepted: (names) => `Блокировка больше не действует на ${names}. Остальное остаётся заблокированным.`,
  exceptedUntil: (time) => `Исключение закончится ${time}.`,
  keptByFeed: 'Оно сохранится при обновлении списка.',
  covers: 'Это затронет:',
  reblock: (who) => `Следующая синхронизация биллинга (${who}) вернёт блокировку, если запись останется в списке.`,
  maxGrace: (length) => `Вы можете дать отсрочку до ${length}.`,
  grant: 'Дать отсрочку',
};

const all: Record<Lang, typeof en> = { en, ru };

/** The texts in the present language. */
export const liftTexts = () => all[language.lang];
