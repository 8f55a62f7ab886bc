// The texts of a node's health. They are loaded on demand, so that the first page stays small.
import { language, type Lang } from '../lib/i18n.svelte';

const en = {
  title: 'Load and health',
  busy: 'CPU usage',
  cores: 'Cores',
  together: 'All cores',
  each: 'Busiest cores',
  one: (n: number) => `Core ${n}`,
  core: (n: number, busy: string, soft: string) => `Core ${n}: ${busy} in use, ${soft} for packets`,
  how: (p: string) => `The last minute. The amber part of a bar is the share for packets. The busiest core is ${p} above the average.`,
  memory: 'Memory',
  swap: 'Swap',
  pressure: 'Pressure stalls',
  stalls: { cpu: 'for a core', memory: 'for memory', io: 'for disks' },
  free: (free: string, total: string) => `${free} free of ${total}`,
  conntrack: 'Tracked connections',
  lost: (p: string) => `${p} lost`,
  services: 'Services',
  unknown: (what: string) => `Not known: ${what}.`,
  none: 'The health of this node is not known now.',
};

const ru: typeof en = {
  title: 'Нагрузка и состояние',
  busy: 'Загрузка ЦП',
  cores: 'Ядра процессора',
  together: 'Все ядра',
  each: 'Самые занятые',
  one: (n) => `Ядро ${n}`,
  core: (n, busy, soft) => `Ядро ${n}: занято ${busy}, на пакеты ${soft}`,
  how: (p) => `За последнюю минуту. Янтарная часть полосы — доля на пакеты. Самое занятое ядро выше среднего на ${p}.`,
  memory: 'Память',
  swap: 'Подкачка',
  pressure: 'Задачи ждали',
  stalls: { cpu: 'процессор', memory: 'память', io: 'диски' },
  free: (free, total) => `свободно ${free} из ${total}`,
  conntrack: 'Отслеживаемые соединения',
  lost: (p) => `потеряно ${p}`,
  services: 'Службы',
  unknown: (what) => `Неизвестно: ${what}.`,
  none: 'Состояние этого узла сейчас неизвестно.',
};

const all: Record<Lang, typeof en> = { en, ru };

/** The texts in the present language. */
export const healthTexts = () => all[language.lang];
