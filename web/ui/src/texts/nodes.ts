// The texts about adding and retiring nodes. They are loaded with the pages of nodes.
import { language } from '../lib/i18n.svelte';

const en = {
  intro: 'A join token admits one node, once. It pins the fleet’s certificate authority, so that the new node can’t be fooled.',
  nodeHint: 'Empty: any node id.',
  zoneHint: 'Rack, room or site. Voters are spread over zones.',
  run: 'Install the package on the new machine, then run as root:',
  command: 'Command',
  once: 'It is shown once and expires',
  waiting: 'Waiting for the node …',
  joined: (n: string) => `${n} has joined.`,
  few: (n: number) =>
    `With ${n} ${n === 1 ? 'node' : 'nodes'} the fleet can lose none and still decide. With three it can lose one: add a node.`,
  unsettled: 'Since the recovery, kernels keep blocks that the fleet does not know any more. Check them, then let the nodes remove them:',
  stillThere: (n: number) => `${n} ${n === 1 ? 'VM is' : 'VMs are'} still there. Migrate them before you shut the node down.`,
  retireAsk: (n: number) =>
    `Its certificate is refused everywhere from now on, and its id is never used again.${n ? ` The ${n} ${n === 1 ? 'VM' : 'VMs'} last seen there will be marked lost.` : ''} To take part again it must join under a new id.`,
  retireForce: 'It is permanently gone: retire it although it was not drained, or VMs elsewhere need it',
};

const ru: typeof en = {
  intro: 'Токен присоединения впускает один узел один раз. Он привязан к центру сертификации кластера, так что новый узел не обмануть.',
  nodeHint: 'Пусто: любой id.',
  zoneHint: 'Стойка, зал или площадка. Голосующие распределяются по зонам.',
  run: 'Установите пакет на новой машине и выполните от root:',
  command: 'Команда',
  once: 'Показан один раз и истекает',
  waiting: 'Ждём узел …',
  joined: (n) => `Узел ${n} присоединился.`,
  few: (n) => `С ${n} ${n === 1 ? 'узлом' : 'узлами'} нельзя потерять ни одного. С тремя можно потерять один: добавьте узел.`,
  unsettled: 'С восстановления ядра держат и то, что осталось с прежних времён. Посмотрите и уладьте:',
  stillThere: (n) => `Там ещё машин: ${n}. Перенесите их, прежде чем выключать узел.`,
  retireAsk: (n) =>
    `Его сертификат отныне отвергается везде, его id больше не используется.${n ? ` Машины, замеченные там последними (${n}), будут помечены потерянными.` : ''} Чтобы вернуться, он должен присоединиться под новым id.`,
  retireForce: 'Его больше нет: списать, хотя он не выведен или нужен машинам на других узлах',
};

export const nodeTexts = () => (language.lang === 'ru' ? ru : en);
