import type { Feature } from '../../lib/features';
import { en } from './en';

export const feature: Feature = {
  icon: 'globe',
  scope: 'infrastructure',
  after: 'vms',
  letter: 'w',
  objects: ['app'],
  page: () => import('./Apps.svelte'),
  one: () => import('./App.svelte'),
  texts: { en, ru: () => import('./ru') },
};
