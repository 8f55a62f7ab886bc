// What the steps of a response do, in plain words. These texts are loaded with their dialog.
import { language, type Lang } from '../lib/i18n.svelte';

const enEffects: Record<string, string> = {
  gate:
    'The VM stays online. Its connections and returning clients pass, and so do the replies to its own requests, such as DNS. ' +
    'New clients share a limited rate, and may need a second try. The rest is dropped.',
  sources: 'Drops all packets from attackers whose addresses are certainly not forged. Many floods have none. Other VMs are not affected.',
  synproxy: 'The node answers connection requests for the VM, and passes on only those of real clients.',
  ports: 'Nothing passes on these ports. Other traffic is not affected.',
  abused: 'Closes the ports that the abuse uses. Other traffic is not affected.',
  limit: 'Traffic above this rate is dropped, also that of real clients.',
  drop: 'The VM goes offline.',
  reject: 'The VM goes offline, and senders are told so.',
  redirect: 'Visitors see the suspension page instead of the VM.',
  move: 'The VM migrates to a node with a less busy uplink.',
  upstream: 'Routers outside of the fleet discard these packets, also those of real clients.',
};

const en = {
  start: 'Start now',
  other: 'Choose another block',
  recommended: (policy: string) => `The recommended policy ${policy} takes these steps, for this incident only:`,
  own: (policy: string) => `Your policy ${policy} takes these steps:`,
  acts: (policy: string) => `The policy ${policy} is already taking these steps.`,
  waits: (policy: string) => `The policy ${policy} is waiting to take these steps. None is in force yet.`,
  onTrial: (policy: string) =>
    `The customer says that it is fixed, and has a trial, so no step is in force. If the abuse returns, or if you end the trial, ` +
    `the policy ${policy} takes these steps again:`,
  endTrial: 'End the trial',
  ends: (lasts: string) => `The steps end by themselves ${lasts} after the incident, or later if it has come back within a day.`,
  effects: enEffects,
};

const ruEffects: Record<string, string> = {
  gate:
    'Машина остаётся в сети. Проходят её соединения, постоянные клиенты и ответы на её запросы, например DNS. ' +
    'Новые клиенты проходят с ограниченной скоростью, иногда со второй попытки. Остальное отбрасывается.',
  sources: 'Отбрасывает все пакеты атакующих, чьи адреса точно не подделаны. Во многих флудах таких нет. Другие машины не затронуты.',
  synproxy: 'На запросы соединений отвечает узел, и до машины доходят только настоящие клиенты.',
  ports: 'Через эти порты ничего не проходит. Остальной трафик не затронут.',
  abused: 'Закрывает порты, через которые идёт нарушение. Остальной трафик не затронут.',
  limit: 'Трафик выше этой скорости отбрасывается, в том числе от настоящих клиентов.',
  drop: 'Машина отключается от сети.',
  reject: 'Машина отключается от сети, а отправители получают отказ.',
  redirect: 'Посетители видят заглушку вместо машины.',
  move: 'Машина переезжает на узел с менее загруженным каналом.',
  upstream: 'Внешние маршрутизаторы отбрасывают эти пакеты, в том числе от настоящих клиентов.',
};

const ru: typeof en = {
  start: 'Запустить',
  other: 'Выбрать другую блокировку',
  recommended: (policy) => `Готовая политика ${policy} выполнит эти шаги, только для этого инцидента:`,
  own: (policy) => `Ваша политика ${policy} выполнит эти шаги:`,
  acts: (policy) => `Политика ${policy} уже выполняет эти шаги.`,
  waits: (policy) => `Политика ${policy} пока ждёт. Ни один из этих шагов ещё не действует.`,
  onTrial: (policy) =>
    `Клиент сообщил, что всё исправил: идёт испытательный срок, и шаги не действуют. Если нарушение повторится или вы прервёте срок, ` +
    `политика ${policy} снова выполнит эти шаги:`,
  endTrial: 'Прервать срок',
  ends: (lasts) => `Шаги закончатся сами через ${lasts} после инцидента, или позже, если он повторился в течение суток.`,
  effects: ruEffects,
};

const all: Record<Lang, typeof en> = { en, ru };

/** The texts in the present language. */
export const response = () => all[language.lang];
