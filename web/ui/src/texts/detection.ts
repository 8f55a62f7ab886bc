// The texts of expected traffic, ignored destinations and thresholds. They load with their components, not with the first page.
import { language } from '../lib/i18n.svelte';

const en = {
  expect: 'This is expected',
  mark: 'Mark as expected',
  effect: "The incident ends, and the policy's blocks are lifted. Up to this rate, such traffic of this VM is no longer an incident.",
  rate: 'Up to',
  ratePlaceholder: 'twice the peak',
  destination: 'Only with this address or network',
  anyDestination: 'any',
  duration: 'Duration',
  durationHint: (admin: boolean): string =>
    admin ? 'For example 30d. Empty: no end.' : 'For example 3d. Empty: as long as operators may grant.',
  note: 'Note',
  marked: (by: string, rate: string) => `Marked as expected by ${by}: up to ${rate}`,
  provisional: 'The rate is provisional. When the traffic returns, it passes for two minutes, and the rate rises to twice their peak.',
  only: (destination: string) => `, only with ${destination}`,
  until: ', until',
  ignored: 'Ignored destinations',
  ignoredMore: 'Traffic of all VMs to these addresses does not count as the chosen kinds of abuse. Use it for your mail relay.',
  address: 'Address or network',
  ignore: 'Ignore',
  minDuration: 'Minimum duration',
  minDurationHint: 'For example 1m, so that one burst blocks nothing. Empty: at once.',
  lasting: (duration: string) => `If it lasts ${duration}:`,
};

const ru: typeof en = {
  expect: 'Это ожидаемо',
  mark: 'Отметить как ожидаемый',
  effect: 'Инцидент завершится, блокировки политики снимутся. До этого значения такой трафик машины больше не считается инцидентом.',
  rate: 'Не больше',
  ratePlaceholder: 'вдвое выше пика',
  destination: 'Только с этим адресом или сетью',
  anyDestination: 'любой',
  duration: 'На какой срок',
  durationHint: (admin) => (admin ? 'Например, 30d. Пусто: бессрочно.' : 'Например, 3d. Пусто: наибольший срок, доступный оператору.'),
  note: 'Заметка',
  marked: (by, rate) => `Отмечен как ожидаемый (${by}): до ${rate}`,
  provisional:
    'Это предварительное значение. Вернувшийся трафик две минуты проходит свободно, а затем предел поднимается до двух его пиков.',
  only: (destination) => `, только с ${destination}`,
  until: ', до',
  ignored: 'Игнорируемые адреса',
  ignoredMore: 'Трафик всех машин на эти адреса не считается нарушением выбранных типов. Подходит для вашего почтового релея.',
  address: 'Адрес или сеть',
  ignore: 'Игнорировать',
  minDuration: 'Только если трафик длится',
  minDurationHint: 'Например, 1m: тогда один всплеск ничего не заблокирует. Пусто: сразу.',
  lasting: (duration) => `Если длится ${duration}:`,
};

export const detection = () => (language.lang === 'ru' ? ru : en);
