import type { Feature } from '../../lib/features';

export const feature: Feature = {
  icon: 'audit',
  scope: 'viewer',
  after: 'bills',
  under: 'bills',
  page: () => import('./Billing.svelte'),
  texts: { en: { nav: 'Billing systems' }, ru: () => Promise.resolve({ default: { nav: 'Биллинг' } }) },
};
