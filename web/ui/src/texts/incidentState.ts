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
  gate: {
    holds: (passed: string, dropped: string) => `The flood is held back: ${dropped} are dropped, and ${passed} reach the VM.`,
    partial: (passed: string, dropped: string) => `The gate drops only a part of the flood: ${dropped}. ${passed} still reach the VM.`,
    idle: (passed: string) =>
      `The gate drops nothing: ${passed} reach the VM. It passes protected addresses, known clients, and all that fits its rate.`,
    paused: () => 'The gate is on, and the flood has paused.',
  },
  gateUnknown: 'The gate is on, but the VM’s node does not say whether it drops anything.',
  onTrial: 'On trial: the customer says that it is fixed, so the policy’s blocks are lifted until the abuse returns.',
  peakMayBeLow: 'The VM was blocked, or its rate is still rising, so its real rate may be above the peak.',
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
  gate: {
    holds: (passed, dropped) => `Флуд сдерживается: отбрасывается ${dropped}, до машины доходит ${passed}.`,
    partial: (passed, dropped) => `Защита отбрасывает лишь часть флуда: ${dropped}. До машины всё ещё доходит ${passed}.`,
    idle: (passed) =>
      `Защита ничего не отбрасывает: до машины доходит ${passed}. ` +
      'Она пропускает защищённые адреса, известных клиентов и всё, что укладывается в её лимит.',
    paused: () => 'Защита включена, флуд пока прекратился.',
  },
  gateUnknown: 'Защита включена, но узел машины не сообщает, отбрасывает ли она что-нибудь.',
  onTrial: 'Испытательный срок: клиент сообщил, что всё исправил, и блокировки политики сняты, пока нарушение не повторится.',
  peakMayBeLow: 'Машина была заблокирована или её трафик ещё растёт, поэтому на деле он может быть выше пика.',
  thresholdsOf: (whom) => `Пороги: ${whom}`,
  allVMs: 'все машины',
};

export const incidentState = () => (language.lang === 'ru' ? ru : en);

/** Says that an incident has ended, and why if that is known. */
export function endText({ end_reason }: Pick<Listed, 'end_reason'>): string {
  const texts = incidentState();
  return texts.ended((end_reason && texts.endReasons[end_reason]) ?? '');
}
