import { features } from './features';
import { href } from './router.svelte';

/** The path of the page of a service, such as an app; '' if no feature has one. */
export function serviceHref(kind: string, name: string): string {
  const feature = features.find((f) => f.one && f.objects?.includes(kind));
  return feature ? href(feature.name, name) : '';
}
