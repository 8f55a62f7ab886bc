// What filters do. The first page needs these texts; the others are in features/filters.
import { language, type Lang } from '../lib/i18n.svelte';

const en = {
  trafficTo: 'traffic to',
  list: (name: string) => `list ${name}`,
  from: (senders: string) => `no packets from ${senders}`,
  newFrom: (senders: string) => `no new connections from ${senders}`,
  closedFor: (ports: string, senders: string) => `${ports} closed for ${senders}`,
  openFor: (ports: string, senders: string) => `${ports} open only to ${senders}`,
};

const ru: typeof en = {
  trafficTo: 'трафик к',
  list: (name) => `список ${name}`,
  from: (senders) => `запрет пакетов (${senders})`,
  newFrom: (senders) => `запрет новых соединений (${senders})`,
  closedFor: (ports, senders) => `${ports} закрыт для: ${senders}`,
  openFor: (ports, senders) => `${ports} открыт только для: ${senders}`,
};

const all: Record<Lang, typeof en> = { en, ru };

/** The texts in the present language. */
export const filterEffects = () => all[language.lang];
