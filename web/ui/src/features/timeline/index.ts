import type { Feature } from '../../lib/features';
import { en } from './en';

export const feature: Feature = {
  icon: 'clock', scope: 'viewer', after: 'traffic', letter: 'h', page: () => import('./Timeline.svelte'), texts: { en, ru: () => import('./ru') },
};
