// The texts about filters. They are loaded on demand, so that the first page stays small.
import { language, type Lang } from '../../lib/i18n.svelte';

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
  notInForce: 'The filter may not be in force:',
  forAccount: 'for the whole account',
  forAll: 'for all VMs',
  exempt: 'exempt',
  forWhom: 'For whom',
  whom: { all: 'All VMs', one: 'One VM or account' },
  customer: 'VM or account',
  needCustomer: 'Choose a VM or an account.',
  allHint: 'You can exempt single customers afterwards. Nodes and apps are not covered.',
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
  notInForce: 'Возможно, фильтр не действует:',
  forAccount: 'для всего клиента',
  forAll: 'для всех машин',
  exempt: 'исключение',
  forWhom: 'Для кого',
  whom: { all: 'Все машины', one: 'Одна машина или клиент' },
  customer: 'Машина или клиент',
  needCustomer: 'Выберите машину или клиента.',
  allHint: 'Потом для отдельных клиентов можно сделать исключение. Узлов и приложений это не касается.',
};

const all: Record<Lang, typeof en> = { en, ru };

/** The texts in the present language. */
export const filterTexts = () => all[language.lang];
