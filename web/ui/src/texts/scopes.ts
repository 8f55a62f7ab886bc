// What each role may do. These texts are loaded on demand, so that the first page stays small.
import { language, type Lang } from '../lib/i18n.svelte';

const en = {
  support: 'Solves customers’ tickets, and can’t restrict a customer.',
  blocker: 'Bans outside addresses, lifts its own bans, and reads nothing. For fail2ban.',
  viewer: 'Reads VMs, blocks, nodes and lists, without notes and MAC addresses.',
  operator: 'Reads all but the audit log and access. Blocks and unblocks, changes lists, declares VMs.',
  billing: 'Blocks and unblocks VMs and accounts for the reason unpaid, and sets who owns a VM.',
  auditor: 'Reads what a viewer reads, with notes; also the audit log and who has access. Changes nothing.',
  admin: 'Reads and changes everything: also protected addresses, settings, tokens and users.',
  metrics: 'Reads /metrics only.',
  reporter: 'Submits abuse reports, and reads nothing. For the mail server.',
};

const ru: typeof en = {
  support: 'Решает обращения клиентов и не может ограничить клиента.',
  blocker: 'Блокирует внешние адреса, снимает свои блокировки и ничего не читает. Для fail2ban.',
  viewer: 'Читает о машинах, блокировках, узлах и списках, без заметок и аппаратных адресов.',
  operator: 'Читает всё, кроме журнала и доступа, блокирует, снимает, меняет списки, объявляет машины.',
  billing: 'Блокирует машины и клиентов за неоплату, снимает это и указывает, чья машина.',
  auditor: 'Читает то же, что viewer, с заметками, а также журнал и кто имеет доступ. Ничего не меняет.',
  admin: 'Всё: защита, настройки, токены, пользователи, журнал.',
  metrics: 'Читает только /metrics.',
  reporter: 'Передаёт жалобы и ничего не читает. Для почтового сервера.',
};

const all: Record<Lang, typeof en> = { en, ru };

/** The texts in the present language. */
export const scopeTexts = () => all[language.lang];
