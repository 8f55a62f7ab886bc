// The texts around a problem. They are loaded with it, so that the first page stays small.
import { language, type Lang } from '../lib/i18n.svelte';

const en = {
  advice: 'What to do',
  nodes: (n: number) => `${n} nodes`,
  reportedBy: 'Reported by',
  open: (page: string) => `Open ${page}`,
};

const ru: typeof en = {
  advice: 'Что делать',
  nodes: (n) => `узлов: ${n}`,
  reportedBy: 'Сообщает',
  open: (page) => `Открыть: ${page}`,
};

const all: Record<Lang, typeof en> = { en, ru };

/** The texts in the present language. */
export const problemLineTexts = () => all[language.lang];
