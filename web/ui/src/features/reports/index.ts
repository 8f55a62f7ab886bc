import type { Feature } from '../../lib/features';
import { en } from './en';

export const feature: Feature = {
  icon: 'chat',
  scope: 'operator',
  after: 'incidents',
  under: 'incidents',
  letter: 'r',
  page: () => import('./Reports.svelte'),
  one: () => import('./Report.svelte'),
  texts: { en, ru: () => import('./ru') },
};
