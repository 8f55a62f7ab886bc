// The texts of the anti-spoofing panels. They are loaded with the panels, so that the first page stays small.
import { language, type Lang } from '../../lib/i18n.svelte';
import type { SpoofedSource } from '../../lib/types';

const en = {
  kinds: {
    mac: 'a MAC address',
    address: 'an IP address',
    dhcp_server: 'DHCP server replies',
    router: 'router advertisements or redirects',
    vlan: 'VLAN tags',
    other: 'other protocols or unreadable packets',
  },
  source: 'Source',
  packets: 'Packets',
  lastSeen: 'Last seen',
  result: 'Result',
  mode: 'Mode',
  dropped: 'dropped',
  reported: 'would be dropped',
  allowed: 'now allowed',
  reportOnly: 'Report only: forged packets still pass.',
  since: 'Recorded since',
  none: 'No forged sources were seen.',
  addressHint: 'If an IP address belongs to this VM, add it with Edit.',
  allow: 'Allow',
  allowTitle: 'Allow a MAC address',
  allowedMACs: 'Allowed MAC addresses',
  note: 'Note',
  allowHint: 'For example, the virtual MAC address of keepalived. Allow it for each VM that shares it.',
  force: 'Even if a machine outside the fleet may use it',
  suspended: 'suspended',
  remove: 'Remove',
  removeTitle: (mac: string) => `Remove ${mac}?`,
  removeHint: 'While anti-spoofing is on, packets from this MAC address will be dropped.',
  overview: 'Forged sources',
  checked: (n: number) => `VMs that are checked: ${n}.`,
  onlyMAC: (n: number) =>
    `Checked only by MAC address: ${n}. These can use any IP address until you declare theirs, or trust those that billing reports.`,
  missing: (node: string) => `The VMs of ${node} are missing:`,
  more: (n: number) => `${n} more VMs are listed by palisade vm spoofing.`,
};

const ru: typeof en = {
  kinds: {
    mac: 'MAC-адрес',
    address: 'IP-адрес',
    dhcp_server: 'ответы DHCP-сервера',
    router: 'объявления маршрутизатора или перенаправления',
    vlan: 'теги VLAN',
    other: 'другие протоколы или повреждённые пакеты',
  },
  source: 'Источник',
  packets: 'Пакеты',
  lastSeen: 'Последний раз',
  result: 'Итог',
  mode: 'Режим',
  dropped: 'отброшен',
  reported: 'был бы отброшен',
  allowed: 'уже разрешён',
  reportOnly: 'Только отчёт: пакеты с чужих адресов проходят.',
  since: 'Учёт ведётся с',
  none: 'Подмены адресов не замечено.',
  addressHint: 'Если IP-адрес принадлежит этой машине, добавьте его кнопкой «Изменить».',
  allow: 'Разрешить',
  allowTitle: 'Разрешить MAC-адрес',
  allowedMACs: 'Разрешённые MAC-адреса',
  note: 'Примечание',
  allowHint: 'Например, виртуальный MAC-адрес keepalived. Разрешите его каждой машине, которая им пользуется.',
  force: 'Даже если им может пользоваться устройство вне кластера',
  suspended: 'приостановлен',
  remove: 'Убрать',
  removeTitle: (mac) => `Убрать ${mac}?`,
  removeHint: 'Пока защита включена, пакеты с этого MAC-адреса будут отбрасываться.',
  overview: 'Подмена адресов',
  checked: (n) => `Проверяется машин: ${n}.`,
  onlyMAC: (n) =>
    `Только по MAC-адресу проверяется: ${n}. Они могут использовать любой IP-адрес, пока вы не укажете их адреса или не доверитесь адресам из биллинга.`,
  missing: (node) => `Нет данных о машинах узла ${node}:`,
  more: (n) => `Остальные машины (${n}) покажет palisade vm spoofing.`,
};

const all: Record<Lang, typeof en> = { en, ru };

/** The texts in the present language. */
export const spoofingTexts = () => all[language.lang];

/** Names a source. Some roles may not read MAC addresses. */
export const sourceLabel = (s: SpoofedSource) => s.mac || s.address || spoofingTexts().kinds[s.kind];
