import { t } from './i18n.svelte';
import { visible } from './text';

/** Returns the name of an actor for people: ann for user:ann, root for unix:0. Others who are called root keep their kind. */
export function who(actor: string): string {
  const [kind = '', ...rest] = actor.split(':');
  const name = rest.join(':');
  if (kind === 'unix') return name === '0' ? 'root' : visible(actor, 30);
  if (actor === 'schedule:reassigned') return t().block.reassigned;
  if (kind === 'schedule') return t().common.schedule;
  return visible(name === 'root' ? actor : name || actor, 40);
}
