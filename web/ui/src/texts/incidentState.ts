// Why an incident ended, and what goes on behind blocks. These texts load with their components, not with the first page.
import { language } from '../lib/i18n.svelte';
import type { Listed } from '../lib/types';

const en = {
  endReasons: {
    quiet: 'its traffic stayed below the threshold',
    expected: 'staff have marked its traffic as expected',
    threshold: 'the threshold was raised above its peak, or switched off',
    port_closed: 'the VM still tries, but port 25 is closed for all VMs',
    vm_stopped: 'the VM stopped running',
    vm_gone: 'the VM was deleted, or has another owner',
    period_over: 'a new period began',
    quota_reset: 'the quota was reset',
    quota_changed: 'the quota was changed or removed',
    quota_used: 'the rest of the quota was used up',
    closed: 'staff closed the case',
    unconfirmed: 'nobody confirmed it within a week',
  },
  ended: (why: string) => `Incident ended${why && `: ${why}`}`,
  keepsTrying: (vm: string, kind: string, rate: string) => `${vm} keeps trying behind the block: ${kind}, ${rate}.`,
  stillAttacked: (vm: string, kind: string, rate: string) => `${vm} is still under attack: ${kind}, ${rate}.`,
  getsThrough: 'This traffic would get through if the measure ended.',
  silent: (nodes: string) => `No answer from ${nodes}, so it is not known whether abuse goes on behind the block.`,
  thresholdsOf: (whom: string) => `Thresholds of ${whom}`,
  allVMs: 'all VMs',
};

const ru: typeof en = {
  endReasons: {
    quiet: 'трафик держался ниже порога',
    expected: 'трафик отмечен как ожидаемый',
    threshold: 'порог подняли выше пика или отключили',
    port_closed: 'машина продолжает попытки, но порт 25 закрыт для всех машин',
    vm_stopped: 'машина остановлена',
    vm_gone: 'машина удалена или сменила владельца',
    period_over: 'начался новый период',
    quota_reset: 'квота сброшена',
    quota_changed: 'квота изменена или удалена',
    quota_used: 'остаток квоты исчерпан',
    closed: 'дело закрыл сотрудник',
    unconfirmed: 'за неделю его никто не подтвердил',
  },
  ended: (why) => `Инцидент завершён${why && `: ${why}`}`,
  keepsTrying: (vm, kind, rate) => `${vm} продолжает попытки, несмотря на блокировку: ${kind}, ${rate}.`,
  stillAttacked: (vm, kind, rate) => `Атака на ${vm} продолжается: ${kind}, ${rate}.`,
  getsThrough: 'Если снять эту меру, трафик пройдёт.',
  silent: (nodes) => `Нет ответа от ${nodes}, поэтому неизвестно, продолжается ли нарушение.`,
  thresholdsOf: (whom) => `Пороги: ${whom}`,
  allVMs: 'все машины',
};

export const incidentState = () => (language.lang === 'ru' ? ru : en);

/** Says that an incident has ended, and why if that is known. */
export function endText({ end_reason }: Pick<Listed, 'end_reason'>): string {
  const texts = incidentState();
  return texts.ended((end_reason && texts.endReasons[end_reason]) ?? '');
}
