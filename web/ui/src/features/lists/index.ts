import type { Feature } from '../../lib/features';

export const feature: Feature = {
  icon: 'list',
  scope: 'viewer',
  after: 'bans',
  under: 'blacklist',
  letter: 'l',
  page: () => import('./Lists.svelte'),
  one: () => import('./List.svelte'),
  texts: {
    en: { nav: 'Lists' },
    ru: () => Promise.resolve({ default: { nav: 'Списки' } }),
  },
};
