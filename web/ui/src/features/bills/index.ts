import type { Feature } from '../../lib/features';
import { en } from './en';

export const feature: Feature = {
  icon: 'audit',
  scope: 'billing',
  after: 'apps',
  page: () => import('./Bills.svelte'),
  texts: { en, ru: () => import('./ru') },
};
