import type { en } from './en';

const ru: typeof en = {
  nav: 'Счета',
  month: 'Месяц начала периода', present: 'Текущие периоды', last: 'Прошлый месяц', account: 'Только этот клиент',
  traffic: 'Внешний трафик', noTraffic: 'В этом периоде трафик не учтён.',
  notCounting: 'Сейчас трафик не учитывается. Учёт никого не ограничивает и не требует квот.', count: 'Учитывать трафик',
  customer: 'Клиент или машина', period: 'Период', allowance: 'Включено', added: 'Докуплено', used: 'Израсходовано', excess: 'Превышение', percentile: '95-й процентиль, вх. / исх., Мбит/с',
  alsoInAccount: 'учтено также в строке клиента', near: 'Близки к квоте', share: 'Доля', all: (n) => `Показать все ${n}`,
  incomplete: 'неполно', apps: 'Приложения', noApps: 'В этом месяце приложения не работали.', coreHours: 'Ядро-часы', memoryHours: 'ГиБ-часы памяти', sent: 'Отправлено',
  waived: 'Не тарифицируется', statements: 'Выписки', statement: (n) => `выписка № ${n}`,
  corrected: (numbers) => `корректировки: № ${numbers}`,
  more: 'Показаны не все строки. В файле CSV есть все.',
};

export default ru;
