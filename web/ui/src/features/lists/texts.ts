// The texts of a list's prefixes. They are loaded on demand, so that the first page stays small.
import { language, type Lang } from '../../lib/i18n.svelte';

const en = {
  title: 'Prefixes',
  download: 'Download',
  filter: 'Address or prefix',
  search: 'Search',
  empty: 'The list is empty.',
  noMatch: 'Not on the list.',
  matches: (search: string) => `Entries that overlap ${search}:`,
  of: 'of',
  previous: 'Previous',
  next: 'Next',
};

const ru: typeof en = {
  title: 'Сети',
  download: 'Скачать',
  filter: 'Адрес или сеть',
  search: 'Найти',
  empty: 'Список пуст.',
  noMatch: 'В списке нет.',
  matches: (search) => `Записи, которые пересекаются с ${search}:`,
  of: 'из',
  previous: 'Назад',
  next: 'Далее',
};

const all: Record<Lang, typeof en> = { en, ru };

/** The texts in the present language. */
export const prefixTexts = () => all[language.lang];
