import { billingTexts } from './texts';

/** A command that has a button on this page, with the words that lead to it, and its service or billing system. */
const command =
  /(an admin runs:|run:?|with) palisade billing (admit|forget|rebind|share-clients)(?:(?<=: palisade billing \w+) ([^\s;]*[^\s;.,])| SERVICE)?/g;

/** Rewrites the node's advice, which is for terminals too, so that it names this page's buttons instead of commands. */
export function withButtons(advice: string): string {
  const { admit, forget, rebind, share } = billingTexts();
  const buttons: Record<string, string> = { admit: admit.button, forget: forget.button, rebind, 'share-clients': share.button };
  const press = (_: string, lead: string, name: string, argument?: string) =>
    `${{ with: 'with', 'an admin runs:': 'an admin presses' }[lead] ?? 'press'} “${buttons[name]}”` +
    (name === 'rebind' && argument ? ` at service ${argument}` : '');
  return advice.replace(command, press).replace('with palisade account limit', 'below');
}
