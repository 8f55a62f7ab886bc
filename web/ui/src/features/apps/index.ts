import type { Feature } from '../../lib/features';
import { en } from './en';

export const feature: Feature = {
  icon: 'globe',
  scope: 'viewer',
  after: 'nodes',
  letter: 'w',
  objects: ['app', 'app_host', 'app_web', 'app_domain', 'app_certificate'],
  page: () => import('./Apps.svelte'),
  one: () => import('./App.svelte'),
  texts: { en, ru: () => import('./ru') },
};
