import type { en } from './en';

const ru: typeof en = {
  nav: 'Счета',
  month: 'Месяц (UTC)', last: 'Прошлый месяц', account: 'Только этот клиент',
  traffic: 'Внешний трафик', noTraffic: 'В этом месяце трафик не учтён.', notCounting: 'Узлы считают внешний трафик, как только у одной машины или клиента есть квота.',
  incomplete: 'неполно', apps: 'Приложения', noApps: 'В этом месяце приложения не работали.', coreHours: 'Ядро-часы', memoryHours: 'ГиБ-часы памяти', sent: 'Отправлено',
  more: (n) => `и ещё ${n}; в файле CSV есть все, по каждой машине или приложению`,
};

export default ru;
