import type { Feature } from '../../lib/features';
import { en } from './en';

export const feature: Feature = {
  icon: 'shield',
  scope: 'viewer',
  after: 'bans',
  under: 'blacklist',
  letter: 'x',
  page: () => import('./Exemptions.svelte'),
  texts: { en, ru: () => import('./ru') },
};
