// The texts about a VM's owner and its billing service. They are loaded on demand, so that the first page stays small.
import { language, type Lang } from '../../lib/i18n.svelte';

const en = {
  service: 'Billing service',
  states: { active: 'active', suspended: 'suspended', ended: 'ended' },
  client: 'client',
  reported: 'Last report:',
  unbound: 'not bound to this VM',
  question: 'Whose is the new account?',
  another: 'Another customer',
  same: 'Same customer: keep the VM’s exemptions and settings',
  settle: (ids: string) => `Confirm the account. The VM has kept ${ids} of a former one`,
  removed: 'The VM will have no account.',
  shared: {
    has: (prefix: string, vm: string, owner: string) => `${vm}${owner && ` of the account ${owner}`} already uses ${prefix}.`,
    effect: 'If both VMs have an address, a block of either one may cut off both.',
    save: 'Save anyway',
  },
  effects: {
    exemption: 'Loses its exemption from',
    setting: 'Loses its',
    usage: 'Used and bought traffic stays with the former account',
    block: 'No longer blocked by',
    new_block: 'Will be blocked by',
    filter: 'No longer protected by',
    new_filter: 'Will be filtered by',
  } as Record<string, string>,
  settings: { ceilings: 'thresholds', allowed_macs: 'allowed MAC addresses', source_guard: 'anti-spoofing setting' } as Record<
    string,
    string
  >,
  always: 'Abuse cases and private connections of apps belong to the account, and end in any case.',
};

const ru: typeof en = {
  service: 'Услуга в биллинге',
  states: { active: 'активна', suspended: 'приостановлена', ended: 'закрыта' },
  client: 'клиент',
  reported: 'Последний отчёт:',
  unbound: 'не привязана к этой машине',
  question: 'Чей это аккаунт?',
  another: 'Другого клиента',
  same: 'Того же клиента: сохранить исключения и настройки машины',
  settle: (ids: string) => `Подтвердить клиента. От прежнего у машины остались: ${ids}`,
  removed: 'Машина останется без клиента.',
  shared: {
    has: (prefix, vm, owner) => `Машина ${vm}${owner && ` клиента ${owner}`} уже использует ${prefix}.`,
    effect: 'Если адрес есть у двух машин, блокировка любой из них может отключить обе.',
    save: 'Всё равно сохранить',
  },
  effects: {
    exemption: 'Закончится исключение:',
    setting: 'Будет сброшено:',
    usage: 'Использованный и купленный трафик останется у прежнего аккаунта',
    block: 'Перестанет действовать блокировка',
    new_block: 'Начнёт действовать блокировка',
    filter: 'Перестанет действовать фильтр',
    new_filter: 'Начнёт действовать фильтр',
  },
  settings: { ceilings: 'пороги', allowed_macs: 'разрешённые MAC-адреса', source_guard: 'антиспуфинг', policy: 'политика', quota: 'квота' },
  always: 'Жалобы и частные подключения приложений относятся к аккаунту и закрываются в любом случае.',
};

const all: Record<Lang, typeof en> = { en, ru };

/** The texts in the present language. */
export const ownerTexts = () => all[language.lang];
