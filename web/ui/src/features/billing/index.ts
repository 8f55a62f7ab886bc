import type { Feature } from '../../lib/features';

export const feature: Feature = {
  icon: 'audit',
  scope: 'infrastructure',
  after: 'bills',
  under: 'bills',
  page: () => import('./Billing.svelte'),
  texts: { en: { nav: 'Billing systems' }, ru: () => Promise.resolve({ default: { nav: 'Биллинг' } }) },
};
