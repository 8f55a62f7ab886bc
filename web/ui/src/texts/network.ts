// Texts about attacks on a whole network. They are loaded with the pages that show them.
import { language, type Lang } from '../lib/i18n.svelte';

const en = {
  title: 'Attacked VMs',
  floodOn: (flood: string, vms: number) => `${flood} on ${vms} VMs`,
  gates: (gated: number, vms: number) => `Gates: ${gated} of ${vms} VMs`,
  dropped: (percent: number) => (percent ? `They drop ${percent} % of the flood.` : 'No drops have been measured yet.'),
  gated: 'has a gate',
  gone: 'deleted',
  each: (vms: number) =>
    `This applies to each of the ${vms} attacked VMs, and to those that are hit later. ` +
    'Protected and exempt VMs are left out, and so are those whose own policy has no gate. No source is blocked.',
  waiting: (vms: number) => `Attacked VMs that still wait for a gate: ${vms}.`,
  limit: (vms: number) => `Your role can protect ${vms} VMs at a time. Start again for the next ones, or ask an admin.`,
  stop: 'All gates that this response has set up are lifted at once.',
};

const ru: typeof en = {
  title: 'Атакованные машины',
  floodOn: (flood, vms) => `${flood}, машин: ${vms}`,
  gates: (gated, vms) => `Под защитой: ${gated} из ${vms}`,
  dropped: (percent) => (percent ? `Отбрасывается ${percent} % флуда.` : 'Отброшенных пакетов пока не замечено.'),
  gated: 'под защитой',
  gone: 'удалена',
  each: (vms) =>
    `Это относится к каждой атакованной машине (сейчас их ${vms}) и к тем, что будут атакованы позже. ` +
    'Пропускаются машины, которые нельзя блокировать, машины с исключением и те, в чьей собственной политике нет такого шага. ' +
    'Источники не блокируются.',
  waiting: (vms) => `Атакованных машин, которые ещё ждут защиты: ${vms}.`,
  limit: (vms) => `Ваша роль позволяет защитить за раз не больше ${vms}. Для остальных запустите ещё раз или попросите администратора.`,
  stop: 'Защита всех машин этой сети, включённая этой реакцией, снимается сразу.',
};

const all: Record<Lang, typeof en> = { en, ru };

/** The texts in the present language. */
export const network = () => all[language.lang];
