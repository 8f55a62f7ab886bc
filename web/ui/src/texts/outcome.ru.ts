import type { outcome as english } from './outcome.en';

export const outcome: typeof english = {
  active: (name, what) => `${name}: ${what}, на всех узлах.`,
  exceptions: (n) => `Исключений: ${n}.`,
  counts: {
    active: (n) => `Действует блокировок: ${n}.`,
    pending: (n) => `Запланировано блокировок: ${n}.`,
    over: (n) => `Снято блокировок: ${n}.`,
  },
  confirmed: (name) => `${name}: все узлы применили изменение.`,
  noChange: (name) => `${name}: на текущие блокировки это не влияет.`,
  unconfirmed: (nodes) => `Ещё не подтвердили: ${nodes}.`,
  notEverywhere: 'Изменение действует не везде.',
  willLag: 'Может вступить в силу не на всех узлах сразу.',
  remaining: 'Продолжают действовать, хотя бы частично:',
};
