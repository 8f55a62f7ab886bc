// The texts of the page Billing systems. They are loaded on demand, so that the first page stays small.
import { language, type Lang } from '../../lib/i18n.svelte';

const en = {
  title: 'Billing systems',
  system: 'Billing system',
  lastRun: 'Last full report',
  overdue: 'Overdue',
  ok: 'OK',
  noSyncs: 'No billing system has reported yet',
  noSyncsAbout: 'Create a token with the role billing under Users. Your billing system’s module needs it, and the file below.',
  admit: {
    button: 'Admit',
    about: 'First check in billing that they are all in debt. The admission covers nobody else.',
    now: 'They are blocked at once.',
    later: 'The report is over an hour old, so the next one blocks those that it still names.',
    changed: 'The debtors have changed, so nobody was admitted. Check the new list.',
    nobody: 'No debtors are known to wait for an admission. The next report names them, if there are any.',
    account: 'Account',
    target: 'VM or address',
    allVMs: 'All its VMs',
    stopped: 'suspension not admitted',
    waiting: (n: number) => `Admitted debtors that stay online until its next report: ${n}`,
  },
  wouldBlock: (n: number) => `Accounts that the stopped report would cut off: ${n}.`,
  forget: {
    button: 'Forget',
    about: 'This deletes its schedule, its problems and all its services with their bindings to VMs. Its blocks and its token stay.',
  },
  share: {
    button: 'Share clients',
    about:
      'It will share accounts with the other billing systems that have this setting. Do this only if equal client numbers mean the ' +
      'same customer.',
  },
  separate: {
    button: 'Stop sharing',
    about: 'It will no longer give VMs to the accounts of other billing systems. Accounts that are shared already stay so.',
  },
  conflicts: 'Conflicts',
  more: 'Show more',
  services: 'Services',
  service: 'Service',
  noServices: 'No services found.',
  search: 'Service, account, VM or status',
  match: 'Match',
  matches: { bound: 'Bound', shared: 'Shared VM', none: 'No match', gone: 'VM deleted', reassigned: 'Reassigned', uncertain: 'Uncertain' },
  advice: {
    uncertain:
      'Nothing shows that this VM is the service’s. If it is, rebind the service or set the VM’s account. Otherwise, end the ' + 'service.',
    shared: 'Another service has the same VM. End or correct one of them in billing.',
    none: 'No VM, several VMs or another account’s VM has this name. Correct the service or the VM’s account.',
  },
  unnamed: 'Waiting for a report that names its VM.',
  rebind: 'Rebind',
  rebindTitle: (id: string) => `Rebind service ${id}?`,
  rebindAbout: (vm: string) =>
    `This detaches the service. The next report binds it to the VM that billing names (currently ${vm}). Check that this VM is ` +
    'the same customer’s.',
  rebindEnded: 'This detaches the ended service, so that its VM is no longer reported as unbilled.',
  rebindSuspended: 'The service is suspended, so that VM will be blocked.',
  detached: (id: string) => `Service ${id} is detached from its VM.`,
  limit: { title: 'Suspension limit', about: 'This limits the damage from a wrong query or a stolen billing token.' },
  perHour: 'Accounts that each billing system may block per hour',
};

const ru: typeof en = {
  title: 'Биллинг',
  system: 'Система',
  lastRun: 'Полный отчёт',
  overdue: 'Нет отчёта в срок',
  ok: 'В порядке',
  noSyncs: 'Отчётов от биллинга ещё нет',
  noSyncsAbout: 'Создайте в разделе «Пользователи» токен с ролью billing. Модулю биллинга нужны этот токен и файл ниже.',
  admit: {
    button: 'Разрешить',
    about: 'Сначала проверьте в биллинге, что все они должники. На других клиентов разрешение не распространяется.',
    now: 'Они будут заблокированы сразу.',
    later: 'Отчёту больше часа, поэтому их заблокирует следующий отчёт, если долг останется.',
    changed: 'Список должников изменился, поэтому разрешение не выдано. Проверьте новый список.',
    nobody: 'Должников, ожидающих разрешения, не найдено. Если они есть, их назовёт следующий отчёт.',
    account: 'Клиент',
    target: 'Машина или адрес',
    allVMs: 'Все его машины',
    stopped: 'приостановка не разрешена',
    waiting: (n) => `Должников, которые останутся в сети до следующего отчёта: ${n}`,
  },
  wouldBlock: (n) => `Клиентов, которых отключил бы остановленный отчёт: ${n}.`,
  forget: {
    button: 'Забыть',
    about: 'Будут удалены расписание, проблемы и все услуги с привязками к машинам. Блокировки и токен останутся.',
  },
  share: {
    button: 'Объединить клиентов',
    about: 'Аккаунты станут общими с другими системами, где это включено. Подходит, только если один номер означает одного клиента.',
  },
  separate: {
    button: 'Не объединять',
    about: 'Система перестанет передавать машины аккаунтам других систем. Уже общие аккаунты останутся общими.',
  },
  conflicts: 'Конфликты',
  more: 'Показать ещё',
  services: 'Услуги',
  service: 'Услуга',
  noServices: 'Услуги не найдены.',
  search: 'Услуга, клиент, машина или состояние',
  match: 'Привязка',
  matches: {
    bound: 'Привязана',
    shared: 'Общая машина',
    none: 'Не найдена',
    gone: 'Машина удалена',
    reassigned: 'Передана другому',
    uncertain: 'Под вопросом',
  },
  advice: {
    uncertain: 'Неясно, относится ли машина к услуге. Если да, перепривяжите услугу или укажите клиента машины. Иначе закройте услугу.',
    shared: 'Эта машина указана и в другой услуге. Закройте или исправьте одну из них в биллинге.',
    none: 'Такой машины нет, их несколько или она чужая. Исправьте услугу или клиента машины.',
  },
  unnamed: 'Ожидается отчёт, в котором указана машина.',
  rebind: 'Перепривязать',
  rebindTitle: (id) => `Перепривязать услугу ${id}?`,
  rebindAbout: (vm) =>
    `Услуга будет отвязана. Следующий отчёт привяжет её к машине, указанной в биллинге (сейчас ${vm}). Убедитесь, что это машина ` +
    'того же клиента.',
  rebindEnded: 'Закрытая услуга будет отвязана, и предупреждение о неоплачиваемой машине исчезнет.',
  rebindSuspended: 'Услуга приостановлена, поэтому машина будет заблокирована.',
  detached: (id) => `Услуга ${id} отвязана от машины.`,
  limit: { title: 'Лимит блокировок', about: 'Ограничивает ущерб от сбоя биллинга или кражи его токена.' },
  perHour: 'Сколько клиентов каждая система может заблокировать за час',
};

const all: Record<Lang, typeof en> = { en, ru };

/** The texts in the present language. */
export const billingTexts = () => all[language.lang];
