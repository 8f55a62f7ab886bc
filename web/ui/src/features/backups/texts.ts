// The texts of the page Backups. They are loaded on demand, so that the first page stays small.
import { language, type Lang } from '../../lib/i18n.svelte';

const en = {
  last: 'Last backup',
  next: 'Next backup',
  every: 'Interval',
  keep: 'Retention',
  perNode: (n: number) => `${n} on each voter`,
  folder: 'Folder',
  node: 'Node',
  status: 'Status',
  size: 'Size',
  file: 'File',
  ok: 'OK',
  failed: 'Failed',
  incomplete: 'Incomplete',
  setUp: 'To schedule backups, run these commands on a node, and then move the key file to a safe place outside the fleet:',
};

const ru: typeof en = {
  last: 'Последняя копия',
  next: 'Следующая копия',
  every: 'Период',
  keep: 'Хранится копий',
  perNode: (n) => `${n} на каждом узле с голосом`,
  folder: 'Каталог',
  node: 'Узел',
  status: 'Состояние',
  size: 'Размер',
  file: 'Файл',
  ok: 'Готова',
  failed: 'Ошибка',
  incomplete: 'Неполная',
  setUp: 'Чтобы задать расписание, выполните эти команды на узле и перенесите файл ключа в надёжное место вне кластера:',
};

const all: Record<Lang, typeof en> = { en, ru };

/** The texts in the present language. */
export const backupTexts = () => all[language.lang];
