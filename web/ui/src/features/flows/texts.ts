// The texts about a VM's flows. They are loaded with the panel, so that the first page stays small.
import { language, t, type Lang } from '../../lib/i18n.svelte';
import type { FlowGap, FlowTotal } from '../../lib/types';

const en = {
  title: 'Whom it talks to',
  about: 'Captures the headers of its packets for some seconds, also of dropped ones. The audit log records each capture.',
  length: 'Duration',
  seconds: (n: number) => `${n} s`,
  keep: 'Keep the packets',
  start: 'Capture',
  capturing: (n: number) => `Capturing for ${n} s …`,
  save: 'Save as pcap',
  none: 'The VM sent no packets, and none came for it.',
  remote: 'Remote address',
  ports: 'Port',
  packets: 'Packets',
  bytes: 'Bytes',
  verdict: 'Verdict',
  actions: 'Actions',
  directions: { in: 'incoming', out: 'outgoing' },
  would: {
    drop: 'would be dropped',
    reject: 'would be rejected',
    redirect: 'would be redirected',
    limit: 'would be limited',
    unknown: 'might be dropped',
  } satisfies Record<NonNullable<FlowTotal['would']>, string>,
  delivered: (n: string) => `reached the VM: ${n}`,
  keepOut: 'Keep this address out',
  protected: 'Protected address',
  letIn: 'Let it in',
  shown: (n: string, all: string) => `${n} of ${all} flows. Packets of all flows:`,
  watchOnly: 'The node enforces no blocks now, so all packets pass.',
  sampled: (read: string, skipped: string, oneOf: string) =>
    `Counts are estimates, and small flows may be missing: ${read} packets were read and ${skipped} sampled away, down to 1 in ${oneOf}.`,
  lost: (n: string) => `About ${n} more packets came too fast to be counted.`,
  notSeen: 'Not seen:',
  gaps: {
    interface: 'the traffic of an interface that bypasses the kernel of the node.',
    device: 'dropped packets that the VM or its neighbours send: on its kind of network, blocks act before the capture.',
    address: 'dropped packets that the node routes to an address of the VM that is not known, or that another VM has too.',
    nat: "dropped packets of port forwards and other NAT on the node, which arrive with the node's address.",
    arp: "visitors whose router has lost its ARP entry: the VM is cut off, and can't answer ARP.",
    tunnel: 'what blocks drop on the home node, from which a tunnel leads to the VM.',
    too_many: 'a part of the traffic, because the VM has too many interfaces or addresses.',
    ended: 'the rest of the time: the VM has stopped or migrated during the capture.',
  } satisfies Record<FlowGap['code'], string>,
};

const ru: typeof en = {
  title: 'С кем она обменивается трафиком',
  about: 'Несколько секунд записывает заголовки пакетов машины, в том числе отброшенных. Каждый захват попадает в журнал аудита.',
  length: 'Длительность',
  seconds: (n) => `${n} с`,
  keep: 'Сохранить пакеты',
  start: 'Захватить',
  capturing: (n) => `Идёт захват, ${n} с …`,
  save: 'Скачать pcap',
  none: 'Машина не отправляла пакетов, и для неё пакетов не было.',
  remote: 'Удалённый адрес',
  ports: 'Порт',
  packets: 'Пакеты',
  bytes: 'Байты',
  verdict: 'Результат',
  actions: 'Действия',
  directions: { in: 'входящий', out: 'исходящий' },
  would: {
    drop: 'был бы отброшен',
    reject: 'был бы отклонён',
    redirect: 'был бы перенаправлен',
    limit: 'был бы ограничен',
    unknown: 'мог бы быть отброшен',
  },
  delivered: (n) => `дошло до машины: ${n}`,
  keepOut: 'Не пускать этот адрес',
  protected: 'Защищённый адрес',
  letIn: 'Пропустить',
  shown: (n, all) => `Показано потоков: ${n} из ${all}. Пакеты всех потоков:`,
  watchOnly: 'Сейчас узел не применяет блокировки, поэтому все пакеты проходят.',
  sampled: (read, skipped, oneOf) =>
    `Числа приблизительные, малые потоки могли не попасть в выборку. Прочитано пакетов: ${read}, вне выборки: ${skipped}; выборка до 1 из ${oneOf}.`,
  lost: (n) => `Часть пакетов пришла слишком быстро и не учтена: около ${n}.`,
  notSeen: 'Не видно:',
  gaps: {
    interface: 'трафик интерфейса, который минует ядро узла.',
    device: 'отброшенные пакеты от самой машины и её соседей: в такой сети блокировки срабатывают до захвата.',
    address: 'отброшенные пакеты, которые узел маршрутизирует на адрес машины, если он неизвестен или есть и у другой машины.',
    nat: 'отброшенные пакеты проброса портов и другого NAT на узле: они приходят на адрес узла.',
    arp: 'посетители, чей маршрутизатор потерял запись ARP: машина отключена и не отвечает на ARP.',
    tunnel: 'то, что блокировки отбрасывают на домашнем узле, откуда к машине ведёт туннель.',
    too_many: 'часть трафика: у машины слишком много интерфейсов или адресов.',
    ended: 'остаток времени: во время захвата машина остановилась или мигрировала.',
  },
};

const all: Record<Lang, typeof en> = { en, ru };

/** The texts in the present language. */
export const flowTexts = () => all[language.lang];

/** Says what happened to packets or, in watch-only mode, what would happen. */
export const verdictText = (f: FlowTotal) => (f.would ? flowTexts().would[f.would] : t().verdicts[f.verdict]);
