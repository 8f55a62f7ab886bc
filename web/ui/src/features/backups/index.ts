import type { Feature } from '../../lib/features';

export const feature: Feature = {
  icon: 'copy',
  scope: 'infrastructure',
  after: 'networks',
  page: () => import('./Backups.svelte'),
  texts: { en: { nav: 'Backups' }, ru: () => Promise.resolve({ default: { nav: 'Резервные копии' } }) },
};
