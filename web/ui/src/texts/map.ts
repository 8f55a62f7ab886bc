// The counts on the overview's card of a node.
import { language, type Lang } from '../lib/i18n.svelte';

const en = {
  counts: {
    incident: 'With an incident',
    lost: 'Lost',
    moving: 'Migrating',
    pending: 'Block scheduled',
    blocked: 'Blocked',
    run: 'Running',
    off: 'Not running',
  },
  more: (count: string) => `Show more (${count})`,
};

const ru: typeof en = {
  counts: {
    incident: 'С инцидентом',
    lost: 'Потеряны',
    moving: 'Мигрируют',
    pending: 'Блокировка запланирована',
    blocked: 'Заблокированы',
    run: 'Работают',
    off: 'Не работают',
  },
  more: (count) => `Показать ещё (${count})`,
};

const all: Record<Lang, typeof en> = { en, ru };

/** The texts in the present language. */
export const mapTexts = () => all[language.lang];
