// The texts of the watch-only banner. They are loaded on demand, so that the first page stays small.
import { language, type Lang } from '../../lib/i18n.svelte';

const en = {
  title: 'Watch-only mode.',
  fleet: 'Blocks are recorded, but not enforced.',
  nodes: 'Blocks are not enforced on:',
  enforcing: 'These nodes still enforce them:',
  bypass: 'Emergency bypass.',
  turnOff: 'Start enforcing',
  turnOffTitle: 'Leave watch-only mode?',
  turnOffAbout: 'All active blocks take effect at once, including those that were added during the trial.',
  blocks: 'Active blocks',
  bans: 'Active bans',
  stillWatching: 'A node keeps watching while it is unreachable, or has node.watch_only in its config.',
};

const ru: typeof en = {
  title: 'Режим наблюдения.',
  fleet: 'Блокировки записываются, но не действуют.',
  nodes: 'Блокировки не действуют на узлах:',
  enforcing: 'Они ещё действуют на узлах:',
  bypass: 'Аварийный обход.',
  turnOff: 'Включить блокировки',
  turnOffTitle: 'Выйти из режима наблюдения?',
  turnOffAbout: 'Все активные блокировки сразу начнут действовать, в том числе созданные во время наблюдения.',
  blocks: 'Активных блокировок',
  bans: 'Активных банов',
  stillWatching: 'Узел остаётся в этом режиме, пока он недоступен или в его конфигурации задано node.watch_only.',
};

const all: Record<Lang, typeof en> = { en, ru };

/** The texts in the present language. */
export const watchTexts = () => all[language.lang];
