// The texts about an account's contact data. They are loaded on demand, so that the first page stays small.
import { language, type Lang } from '../../lib/i18n.svelte';

const en = {
  title: 'Contact data',
  fields: { name: 'Name', email: 'E-mail', language: 'Language' },
  change: 'Change contact data',
  none: 'No contact data yet. Billing can send it, or an operator can enter it here.',
  byStaff: 'set by staff',
  byBilling: 'from billing',
  byImport: 'imported',
  languageHint: 'A code such as en, de or ru.',
  fallback: (tag: string) => `There are no texts in this language, so the customer gets ${tag}.`,
  staffWins: 'Billing does not overwrite what you change here. Clear a field to use billing’s value again.',
  unused: 'The account has no VM, app or service. Its contact data will be erased after',
  erase: 'Erase',
  eraseTitle: 'Erase the contact data?',
  eraseText: 'The name, e-mail address and language are erased, and no more mail goes to this address. VMs, blocks and the note stay.',
  returns: 'Billing sends the data again while the customer has a service there.',
};

const ru: typeof en = {
  title: 'Контактные данные',
  fields: { name: 'Имя или название', email: 'Эл. почта', language: 'Язык' },
  change: 'Изменить контакты',
  none: 'Контактных данных пока нет. Их может прислать биллинг или ввести здесь оператор.',
  byStaff: 'указано сотрудником',
  byBilling: 'из биллинга',
  byImport: 'из импорта',
  languageHint: 'Код языка, например en, de или ru.',
  fallback: (tag) => `Текстов на этом языке нет, поэтому клиент получает ${tag}.`,
  staffWins: 'Биллинг не перезапишет то, что вы измените здесь. Очистите поле, чтобы снова получать значение из биллинга.',
  unused: 'У клиента нет машин, приложений и услуг. Контактные данные будут удалены после',
  erase: 'Стереть',
  eraseTitle: 'Стереть контактные данные?',
  eraseText: 'Имя, адрес и язык будут стёрты, письма на этот адрес больше не пойдут. Машины, блокировки и заметка останутся.',
  returns: 'Пока у клиента есть услуга в биллинге, биллинг пришлёт данные снова.',
};

const all: Record<Lang, typeof en> = { en, ru };

/** The texts in the present language. */
export const contactTexts = () => all[language.lang];
