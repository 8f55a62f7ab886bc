// The texts of the checklist. They are loaded with it, so that the first page stays small.
import { language, type Lang } from '../../lib/i18n.svelte';

const en = {
  title: 'Checklist',
  unknown: 'Unknown',
  backups: 'Backups',
  states: { off: 'Turned off', pending: 'Pending', ok: 'On schedule', failing: 'Failing', overdue: 'Overdue' },
  last: (time: string) => `Last: ${time}`,
  next: (time: string) => `Next: ${time}`,
  partial: 'some files may be missing from the last backup',
  toDo: 'Still to set up',
  /** Translations by code. The English texts come from the API. */
  advice: {} as Record<string, string>,
  buttons: {
    backups: 'Set up backups',
    notify: 'Set up notifications',
    mail: 'Mail customers',
    policies: 'Choose policies',
    protect: 'Protect a network',
    networks: 'Add your network',
    join: 'Add a node',
  },
  enterAddresses: 'Open the accounts',
  allOptions: 'All options',
  needsAdmin: 'An admin can set these up.',
};

const ru: typeof en = {
  title: 'Контрольный список',
  unknown: 'Неизвестно',
  backups: 'Резервные копии',
  states: { off: 'Отключены', pending: 'Ожидается копия', ok: 'По расписанию', failing: 'Ошибка', overdue: 'Не созданы в срок' },
  last: (time) => `Последняя: ${time}`,
  next: (time) => `Следующая: ${time}`,
  partial: 'в последней копии может не хватать файлов',
  toDo: 'Осталось настроить',
  advice: {
    unconfirmed_credentials: 'После восстановления токены или пользователи не допускаются, пока root не подтвердит или не удалит их',
    no_backups: 'Резервное копирование отключено',
    no_backup_copy: 'Копию может восстановить только создавший её узел: добавьте свой ключ и копируйте файлы в другое место',
    no_problem_notifications: 'Никто не получает уведомлений о проблемах',
    no_incident_notifications: 'Сотрудники не получают уведомлений об атаках и нарушениях',
    no_customer_mail: 'Клиенты не получают писем об ограничениях',
    no_customer_addresses:
      'Ни у одного клиента нет адреса почты. Включите send_contacts в config.php модуля биллинга или импортируйте адреса',
    no_policies: 'Нет общей политики реагирования на атаки и нарушения',
    no_protected_prefixes: 'Ни одна сеть, например офисная, не защищена от блокировок',
    no_own_networks: 'Не указаны ваши сети: они нужны для разбора жалоб и для адресов из биллинга',
    few_nodes: 'Узлов с голосом меньше трёх: отказ одного может остановить все изменения',
  },
  buttons: {
    backups: 'Настроить копии',
    notify: 'Настроить уведомления',
    mail: 'Писать клиентам',
    policies: 'Выбрать политики',
    protect: 'Защитить сеть',
    networks: 'Добавить свою сеть',
    join: 'Добавить узел',
  },
  enterAddresses: 'Открыть список клиентов',
  allOptions: 'Все настройки',
  needsAdmin: 'Это может настроить администратор.',
};

const all: Record<Lang, typeof en> = { en, ru };

/** The texts in the present language. */
export const checklistTexts = () => all[language.lang];
