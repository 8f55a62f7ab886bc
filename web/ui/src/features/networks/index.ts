import type { Feature } from '../../lib/features';

export const feature: Feature = {
  icon: 'globe',
  scope: 'infrastructure',
  after: 'nodes',
  under: 'nodes',
  page: () => import('./Networks.svelte'),
  texts: { en: { nav: 'Networks' }, ru: () => Promise.resolve({ default: { nav: 'Сети' } }) },
};
