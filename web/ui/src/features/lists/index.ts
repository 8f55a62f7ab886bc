import type { Feature } from '../../lib/features';
import { en } from './en';

export const feature: Feature = {
  icon: 'list',
  scope: 'viewer',
  after: 'bans',
  under: 'blacklist',
  letter: 'l',
  page: () => import('./Lists.svelte'),
  one: () => import('./List.svelte'),
  texts: { en, ru: () => import('./ru') },
};
