// Texts of the form for channels. They are loaded with it, so that the first page stays small.
import { language, type Lang } from '../../lib/i18n.svelte';

const en = {
  oauth: 'OAuth credentials',
  oauthHint:
    'Instead of a password. For Microsoft 365: JSON with tenant_id, client_id and client_secret. For Google: the content of the key file.',
  bearer: 'Bearer token, if the provider needs one',
  connections: 'Connections at once',
};

const ru: typeof en = {
  oauth: 'Учётные данные OAuth',
  oauthHint: 'Вместо пароля. Для Microsoft 365: JSON с tenant_id, client_id и client_secret. Для Google: содержимое файла ключа.',
  bearer: 'Токен Bearer, если он нужен провайдеру',
  connections: 'Одновременных соединений',
};

const all: Record<Lang, typeof en> = { en, ru };

/** The texts in the present language. */
export const gatewayTexts = () => all[language.lang];
