// The texts about the URL of a customer's page. They are loaded with its panel, so that the first page stays small.
import { language, type Lang } from '../lib/i18n.svelte';

const en = {
  title: 'Customer page',
  more: 'Whoever has the signed URL sees what is restricted and why, without a login.',
  make: 'Create a signed URL',
  until: 'Valid until',
  revoke: 'Revoke all signed URLs',
  revokeAsk: 'All signed URLs of this account stop working, also those in notifications that were sent.',
  revoked: 'The signed URLs are revoked.',
  name: 'Company name',
  contact: 'Support contact',
  days: 'Signed URL lifetime (days)',
};

const ru: typeof en = {
  title: 'Страница клиента',
  more: 'По ссылке без входа видно, что ограничено и почему.',
  make: 'Создать ссылку',
  until: 'Действует до',
  revoke: 'Отозвать все ссылки',
  revokeAsk: 'Все ссылки этого клиента перестанут работать, в том числе в отправленных уведомлениях.',
  revoked: 'Ссылки отозваны.',
  name: 'Ваше название для клиентов',
  contact: 'Как с вами связаться',
  days: 'Ссылка действует (дней)',
};

const all: Record<Lang, typeof en> = { en, ru };

/** The texts in the present language. */
export const customerLinkTexts = () => all[language.lang];
