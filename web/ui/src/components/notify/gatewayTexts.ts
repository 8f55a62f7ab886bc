// Texts of the forms for channels. They are loaded with these, so that the first page stays small.
import { language, type Lang } from '../../lib/i18n.svelte';

const en = {
  otherURL: 'SMS or URL',
  host: 'Mail server',
  encryption: 'Encryption',
  schemes: { smtp: 'STARTTLS', smtps: 'TLS', 'smtp+plain': 'None' },
  plainHint: 'Mail without encryption goes only to servers in your own networks.',
  port: 'Port',
  user: 'User',
  password: 'Password',
  invalid: {
    host: 'Enter the name or address of the mail server, such as mail.example.com.',
    port: 'Enter the port once, as a number up to 65535.',
    user: 'Enter the user that the password belongs to.',
  },
  passwordAgain: 'The server or the user has changed, so enter the password again.',
  oauth: 'OAuth credentials',
  oauthHint:
    'Instead of a password. For Microsoft 365: JSON with tenant_id, client_id and client_secret. For Google: the content of the key file.',
  bearer: 'Bearer token, if the provider needs one',
  connections: 'Connections at once',
};

const ru: typeof en = {
  otherURL: 'SMS или URL',
  host: 'Почтовый сервер',
  encryption: 'Шифрование',
  schemes: { smtp: 'STARTTLS', smtps: 'TLS', 'smtp+plain': 'Нет' },
  plainHint: 'Без шифрования почта отправляется только на серверы в ваших сетях.',
  port: 'Порт',
  user: 'Пользователь',
  password: 'Пароль',
  invalid: {
    host: 'Укажите имя или адрес почтового сервера, например mail.example.com.',
    port: 'Укажите порт один раз, числом до 65535.',
    user: 'Укажите пользователя, которому принадлежит пароль.',
  },
  passwordAgain: 'Сервер или пользователь изменился, поэтому введите пароль ещё раз.',
  oauth: 'Учётные данные OAuth',
  oauthHint: 'Вместо пароля. Для Microsoft 365: JSON с tenant_id, client_id и client_secret. Для Google: содержимое файла ключа.',
  bearer: 'Токен Bearer, если он нужен провайдеру',
  connections: 'Одновременных соединений',
};

const all: Record<Lang, typeof en> = { en, ru };

/** The texts in the present language. */
export const gatewayTexts = () => all[language.lang];
