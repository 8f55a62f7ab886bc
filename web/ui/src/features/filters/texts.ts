// The texts about filters. They are loaded on demand, so that the first page stays small.
import { language, type Lang } from '../../lib/i18n.svelte';
import { portText, visible } from '../../lib/text';
import type { Advice } from '../../lib/types';

type AdviceTexts = Record<Advice['code'], (ports: string, names: string) => string>;

const en = {
  title: 'Filters for incoming traffic',
  none: 'No senders are kept out.',
  actions: { from: 'Keep addresses out', except_from: 'Open ports only to addresses' },
  about: {
    vm: 'Only this VM is affected. It counts as online, and the customer gets no mail.',
    account: 'All present and future VMs of this account are affected. They count as online, and the customer gets no mail.',
  },
  senders: 'Senders',
  addresses: 'Addresses',
  addressesHint: 'Up to 32 addresses or networks, such as 203.0.113.7 or 2001:db8::/48.',
  bothFamilies: 'If you name only IPv4 addresses, the ports are closed for all of IPv6.',
  list: 'List',
  choose: 'Choose …',
  onlyPorts: 'Only these ports',
  portsHint: 'For example tcp/22, udp/5060-5080.',
  allPortsHint: 'Empty: all traffic.',
  endHint: 'Empty: until somebody removes it.',
  supportAddressesHint: 'Addresses or networks, together at most a /24 (IPv6: a /48).',
  supportEndHint: 'At most 30 days from now.',
  notInForce: 'The filter may not be in force:',
  forAccount: 'for the whole account',
  forAll: 'for all VMs',
  exempt: 'exempt',
  forWhom: 'For whom',
  whom: { all: 'All VMs', one: 'One VM or account' },
  customer: 'VM or account',
  needCustomer: 'Choose a VM or an account.',
  allHint: 'You can exempt single customers afterwards. Nodes and apps are not covered.',
  edit: 'Change senders and ports',
  editBriefly: 'Change',
  editAbout: 'The filter changes in one step, so no port is open in between.',
  ofVMs: 'Filters of single VMs',
  replacedOn: (ports: string) => `The VM's own filters replace it for ${ports}.`,
  addsUpWith: (ids: string) => `The senders of ${ids} get in too.`,
  keepBoth: 'To keep both, change the senders above, or run:',
  force: 'Shut them out anyway',
  tryFirst: 'Shut them out for 10 minutes, and longer if I confirm the filter',
  advice: {
    tcp_answers: (ports) =>
      `If the VM opens a connection from one of the ports ${ports}, this filter can drop the answers. They pass only to ports from 32768, which Linux and Windows use by default.`,
    udp_answers: (ports) => `If the VM sends from one of the ports ${ports}, as for a DNS query, this filter can drop the answers.`,
    udp_open: (ports) => `UDP stays open, and the service uses it too. To close it, add ${ports} to the ports.`,
    no_address: (_, vms) =>
      `No IP address of ${vms} is known. So senders that its node translates (NAT, port forwards) can't be recognized: allowed ones stay out, and unwanted ones get in.`,
    kept_out: (_, ids) => `Filter ${ids} still keeps out some of these senders.`,
    replaced: (_, vms) => `${vms} has filters of its own for some of these ports, which replace this one there.`,
    intersects: (_, ids) => `Until the upgrade is final, these senders get in only if filter ${ids} allows them too.`,
    stays_closed: (ports, ids) => `This does not open ${ports}: only senders that filter ${ids} allows get in.`,
  } satisfies AdviceTexts as AdviceTexts,
};

const ru: typeof en = {
  title: 'Фильтры входящего трафика',
  none: 'Отправители не ограничены.',
  actions: { from: 'Закрыть от адресов', except_from: 'Открыть порты только адресам' },
  about: {
    vm: 'Это касается только этой машины. Она считается работающей, и клиент не получит письма.',
    account: 'Это касается всех нынешних и будущих машин клиента. Они считаются работающими, и клиент не получит письма.',
  },
  senders: 'Отправители',
  addresses: 'Адреса',
  addressesHint: 'До 32 адресов или сетей, например 203.0.113.7 или 2001:db8::/48.',
  bothFamilies: 'Если указать только адреса IPv4, для всего IPv6 порты будут закрыты.',
  list: 'Список',
  choose: 'Выберите …',
  onlyPorts: 'Только эти порты',
  portsHint: 'Например tcp/22, udp/5060-5080.',
  allPortsHint: 'Пусто: весь трафик.',
  endHint: 'Пусто: пока фильтр не снимут.',
  supportAddressesHint: 'Адреса или сети, всего не больше /24 (для IPv6 — /48).',
  supportEndHint: 'Не позже чем через 30 дней.',
  notInForce: 'Возможно, фильтр не действует:',
  forAccount: 'для всего клиента',
  forAll: 'для всех машин',
  exempt: 'исключение',
  forWhom: 'Для кого',
  whom: { all: 'Все машины', one: 'Одна машина или клиент' },
  customer: 'Машина или клиент',
  needCustomer: 'Выберите машину или клиента.',
  allHint: 'Потом для отдельных клиентов можно сделать исключение. Узлов и приложений это не касается.',
  edit: 'Изменить отправителей и порты',
  editBriefly: 'Изменить',
  editAbout: 'Фильтр меняется за один шаг, поэтому порты ни на миг не открываются.',
  ofVMs: 'Фильтры отдельных машин',
  replacedOn: (ports) => `Для ${ports} вместо него действуют собственные фильтры машины.`,
  addsUpWith: (ids) => `Отправители из ${ids} тоже проходят.`,
  keepBoth: 'Чтобы не отрезать их, измените отправителей выше или выполните:',
  force: 'Всё равно отрезать их',
  tryFirst: 'Отрезать их на 10 минут, а дольше — если я подтвержу фильтр',
  advice: {
    tcp_answers: (ports) =>
      `Если машина откроет соединение с одного из портов ${ports}, фильтр может отбросить ответы. Они проходят только на порты от 32768, которые Linux и Windows используют по умолчанию.`,
    udp_answers: (ports) => `Если машина отправит пакет с одного из портов ${ports}, например запрос DNS, фильтр может отбросить ответы.`,
    udp_open: (ports) => `UDP остаётся открытым, а служба использует и его. Чтобы закрыть его, добавьте к портам ${ports}.`,
    no_address: (_, vms) =>
      `IP-адрес машины ${vms} неизвестен. Поэтому отправителей, чьи адреса подменяет её узел (NAT, проброс портов), нельзя распознать: разрешённые не пройдут, а нежелательные пройдут.`,
    kept_out: (_, ids) => `Фильтр ${ids} по-прежнему не пускает часть этих отправителей.`,
    replaced: (_, vms) => `У машины ${vms} есть собственные фильтры для части этих портов: там они действуют вместо этого.`,
    intersects: (_, ids) => `Пока обновление не завершено, эти отправители проходят, только если их пускает и фильтр ${ids}.`,
    stays_closed: (ports, ids) => `Это не откроет ${ports}: пройдут только отправители, которых пускает фильтр ${ids}.`,
  },
};

const all: Record<Lang, typeof en> = { en, ru };

/** The texts in the present language. */
export const filterTexts = () => all[language.lang];

/** Returns advice from the API in the present language. */
export const adviceText = ({ code, ports = [], names = [] }: Advice): string =>
  filterTexts().advice[code](ports.map(portText).join(', '), names.map((name) => visible(name, 40)).join(', '));
