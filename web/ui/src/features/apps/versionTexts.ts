// The texts of an app's versions. They are loaded on demand, so that the first page stays small.
import { language, type Lang } from '../../lib/i18n.svelte';

const en = {
  changed: (what: string) => `Changed: ${what}`,
  changes: {
    image: 'image',
    variables: 'variables',
    files: 'files',
    command: 'command',
    port: 'port',
    limits: 'limits',
    health: 'health check',
  },
  other: 'A restart, or a change of the volume',
};

const ru: typeof en = {
  changed: (what) => `Изменено: ${what}`,
  changes: {
    image: 'образ',
    variables: 'переменные',
    files: 'файлы',
    command: 'команда',
    port: 'порт',
    limits: 'лимиты',
    health: 'проверка работоспособности',
  },
  other: 'Перезапуск или изменение тома',
};

const all: Record<Lang, typeof en> = { en, ru };

/** The texts in the present language. */
export const versionTexts = () => all[language.lang];
