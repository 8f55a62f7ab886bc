import { t } from './i18n.svelte';
import type { IconName } from './icons';
import { visible } from './text';
import type { Setup } from './types';
import type { ListedMessage, NamedGateway, NamedRecipient, NamedRule } from './types';
import { notifyTexts } from '../texts/notify';

/** Delivers e-mail or SMS. */
export type Gateway = NamedGateway;
/** A person or a program. */
export type Recipient = NamedRecipient;
/** Says which events are sent to which recipients. */
export type Rule = NamedRule;
export type Message = ListedMessage;
export type Channel = NamedRecipient['channel'];

export const channels: Channel[] = ['email', 'sms', 'chat', 'webhook'];
export const channelIcons: Record<Channel, IconName> = { email: 'mail', sms: 'phone', chat: 'chat', webhook: 'globe' };

export const services = ['slack', 'discord', 'mattermost', 'teams', 'telegram', 'ntfy'] as const;
export type Service = (typeof services)[number];

/** Returns the address of a chat from the URL or token of its service. For Telegram, it also needs the id of the chat. */
export function chatAddress(service: Service, given: string, id: string): string {
  const text = given.trim();
  if (service === 'telegram') return `telegram://${text}@${id.trim()}`;
  if (service === 'ntfy') return text.includes('://') ? text.replace(/^http:/, 'ntfy+plain:').replace(/^https:/, 'ntfy:') : `ntfy://${text}`;
  return text;
}

/** The events that a rule can have, in the order of the form. */
export const eventTypes = ['incident', 'incident_over', 'decision', 'problem', 'problem_over', 'block_set', 'block_lifted', 'block_started', 'block_ended', 'exemption_granted', 'exemption_ending', 'exemption_ended', 'volume_full', 'hourly', 'daily'];

/** An event of a rule in words: "Attack or abuse: Spam". */
export function eventName(event: string): string {
  const [type = '', kind] = event.split(':');
  const name = notifyTexts().events[type] ?? visible(type, 40);
  if (!kind) return name;
  return `${name}: ${t().incidents.kinds[kind] ?? t().reasons[kind] ?? visible(kind, 40)}`;
}

/** The parts of a text that is separated by commas or spaces. */
export const words = (text: string) => text.split(/[\s,]+/).filter(Boolean);

/** Reads a list of names from a form. Stored names stay whole, because that of an account can contain spaces and commas. */
export function editedNames(text: string, stored: string[]): string[] {
  if (text === stored.join(', ')) return stored;
  return text.split(',').flatMap((part) => (stored.includes(part.trim()) ? [part.trim()] : words(part)));
}

/** Returns a name that no gateway, recipient or rule has yet: the wanted one, with a number if necessary. */
export function freeName(setup: Setup, wanted: string): string {
  const taken = [...setup.gateways, ...setup.recipients, ...setup.rules].map((r) => r.id);
  for (let i = 1; ; i++) {
    const name = i === 1 ? wanted : `${wanted}-${i}`;
    if (!taken.includes(name)) return name;
  }
}
