// What features add to the page. Each feature has a folder src/features/NAME, whose index.ts exports a Feature. NAME is also the first part
// of the feature's paths.
import type { Component } from 'svelte';
import type { Lang } from './languages';
import type { IconName } from './icons';
import type { PageScope } from './types';

export interface Feature {
  icon: IconName;
  /** The scope that a user needs to see it in the menu. */
  scope: PageScope;
  /** The entry of the menu after which it comes: a page of pages.ts, or another feature. */
  after: string;
  /** The page whose entry of the menu it shares. Without one, it has an entry of its own. */
  under?: string;
  /** The key that opens its page when it is pressed after g. */
  letter?: string;
  /** The pages /NAME and /NAME/ID. They are loaded when they are opened, so that the first page stays small. */
  page: () => Promise<{ default: Component }>;
  one?: () => Promise<{ default: Component<{ id: string }> }>;
  /** Kinds of its records. Services of these kinds link to its pages. */
  objects?: string[];
  /** English comes with the page. Components read their texts by own() of i18n.svelte.ts. */
  texts: { en: FeatureTexts } & Record<Exclude<Lang, 'en'>, () => Promise<{ default: FeatureTexts }>>;
}

export interface FeatureTexts {
  /** Its name in the menu. */
  nav: string;
  /** A shorter name for narrow screens. */
  short?: string;
}

const found = import.meta.glob<Feature>('../features/*/index.ts', { eager: true, import: 'feature' });

export const features = Object.entries(found).map(([file, feature]) => ({ name: file.split('/').at(-2)!, ...feature }));
