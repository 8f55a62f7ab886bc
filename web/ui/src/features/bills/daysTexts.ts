// The texts of the traffic by day. They are loaded with their components, so that the first page stays small.
import { language, type Lang } from '../../lib/i18n.svelte';

const en = {
  title: 'Billed traffic by day',
  byDay: 'By day',
  byVM: 'By VM',
  day: 'Day',
  in: 'In',
  out: 'Out',
  bytes: 'Used, bytes',
  gap: 'gap',
  gaps: 'Traffic may be missing',
  moreGaps: (n: number) => `and ${n} more`,
  countedSince: (time: string) => `Counted since ${time}`,
  excessStays: 'Any excess so far stays on the bill.',
  table: (zone: string) => `Figures for each day (${zone})`,
  used: (amount: string) => `${amount} on the invoice`,
  usedOf: (amount: string, allowed: string) => `${amount} of ${allowed} on the invoice`,
  share: (amount: string) => `The chart shows only this VM. The account’s other VMs have used ${amount}.`,
  otherVMs: 'Other VMs',
  undated: 'Billed, but its days are not known',
  late: 'Reported after the statement; a correction bills it',
  invoice: 'Invoice',
  moreVMs: (n: number) => `${n} more`,
  moreLines: 'All lines of the invoice',
  turnOn: 'An admin can turn it on:',
};

const ru: typeof en = {
  title: 'Трафик в счёте по дням',
  byDay: 'По дням',
  byVM: 'По машинам',
  day: 'День',
  in: 'Входящий',
  out: 'Исходящий',
  bytes: 'Израсходовано, байт',
  gap: 'пропуск',
  gaps: 'Часть трафика может быть не учтена',
  moreGaps: (n) => `и ещё ${n}`,
  countedSince: (time) => `Учёт ведётся с ${time}`,
  excessStays: 'Уже накопленный перерасход останется в счёте.',
  table: (zone) => `Цифры за каждый день (${zone})`,
  used: (amount) => `В счёте: ${amount}`,
  usedOf: (amount, allowed) => `В счёте: ${amount} из ${allowed}`,
  share: (amount) => `На графике только эта машина. Остальные машины клиента израсходовали ${amount}.`,
  otherVMs: 'Другие машины',
  undated: 'Есть в счёте, но дни неизвестны',
  late: 'Поступило после выписки; войдёт в корректировку',
  invoice: 'Счёт',
  moreVMs: (n) => `Ещё ${n}`,
  moreLines: 'Все строки счёта',
  turnOn: 'Включить его может администратор:',
};

const all: Record<Lang, typeof en> = { en, ru };

/** The texts in the present language. */
export const daysTexts = () => all[language.lang];
