// The texts about users and their one-time codes. They are loaded with the pages that need them, so that the first page stays small.
import { language, type Lang } from '../lib/i18n.svelte';

const en = {
  changedBy: 'Last changed by',
  keepPassword: 'Empty: it stays. A new one ends all sessions of the user.',
  mustChange: 'Must choose another password at the next login',
  noUsersMore: 'People log in here with a password; programs use tokens.',
  staysRequired: 'This stays in force until the user chooses a password, or you set a new one.',
  codesRequired: 'This fleet requires a one-time code in addition to your password.',
  replaceCodes: 'You already have one-time codes. If you confirm this secret, the old one and your recovery codes stop working.',
  resetCodes:
    'All sessions of the user end. The next login needs only the password, so make sure that it is really the user who asks for this.',
};

const ru: typeof en = {
  changedBy: 'Кто изменил последним',
  keepPassword: 'Пусто: остаётся. Новый завершит все сеансы пользователя.',
  mustChange: 'При следующем входе должен выбрать другой пароль',
  noUsersMore: 'Люди входят с паролем, программы — с токеном.',
  staysRequired: 'Требование действует, пока пользователь не выберет пароль или вы не зададите новый.',
  codesRequired: 'В этом кластере для входа кроме пароля нужен одноразовый код.',
  replaceCodes:
    'Одноразовые коды уже настроены. Если подтвердить этот секрет, прежний секрет и коды восстановления перестанут действовать.',
  resetCodes: 'Все сеансы пользователя завершатся. Для следующего входа хватит пароля, поэтому убедитесь, что об этом просит он сам.',
};

const all: Record<Lang, typeof en> = { en, ru };

/** The texts in the present language. */
export const accessTexts = () => all[language.lang];
