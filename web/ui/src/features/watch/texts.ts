// The texts of the watch-only banner. They are loaded on demand, so that the first page stays small.
import { language, type Lang } from '../../lib/i18n.svelte';

const en = {
  title: 'Watch-only mode.',
  fleet: 'Blocks are recorded, but not enforced.',
  nodes: 'Blocks are not enforced on:',
  enforcing: 'These nodes still enforce them:',
  bypass: 'Emergency bypass.',
  turnOff: 'To turn it off:',
};

const ru: typeof en = {
  title: 'Режим наблюдения.',
  fleet: 'Блокировки записываются, но не действуют.',
  nodes: 'Блокировки не действуют на узлах:',
  enforcing: 'Они ещё действуют на узлах:',
  bypass: 'Аварийный обход.',
  turnOff: 'Выключить:',
};

const all: Record<Lang, typeof en> = { en, ru };

/** The texts in the present language. */
export const watchTexts = () => all[language.lang];
