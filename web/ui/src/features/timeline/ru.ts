import type { en } from './en';
import { SUBJECT as S } from './subject';

const blocked = (why: string) => `Трафик ${S} заблокирован ${why}.`;
const slowed = (why: string) => `Скорость ${S} ограничена ${why}.`;
const closed = (why: string) => `Порты ${S} закрыты ${why}.`;
const changes = (noun: string, a: string, expired: string): typeof en.changed.gate => ({
  block_agreed: (why) => `${noun} ${S} ${why} запланирован${a}.`,
  block_changed: (why) => `${noun} ${S} ${why} ${a ? 'изменена' : 'изменён'}.`,
  block_lifted: (why) => `${noun} ${S} ${why} снят${a}.`, block_ended: (why) => `${noun} ${S} ${why} ${expired}.`,
});
const block = changes('Блокировка', 'а', 'истекла');

const ru: typeof en = {
  nav: 'События', short: 'События', title: 'События', search: 'Машина, клиент, адрес или человек', range: 'Время', own: 'Другое', from: 'С', until: 'До', timeHint: 'Например: вчера 22:00; пусто: сейчас',
  ranges: { '1h': '1 час', '12h': '12 часов', '1d': 'Сутки', '7d': '7 дней' },
  incomplete: 'В аудите этого узла нет части записей за этот период, поэтому видны могут быть не все события.',
  empty: 'За этот период событий нет', by: (who) => who, list: (name) => `списка ${name}`,
  set: {
    drop: blocked, reject: blocked, new_only: blocked, redirect: (why) => `Для ${S} включена заглушка ${why}.`,
    limit: slowed, public_limit: slowed, ports: closed, public_ports: closed,
    gate: (why) => `Для ${S} включена защита ${why}.`,
  },
  changed: { cutOff: block, restriction: block, gate: changes('Защита', 'а', 'истекла'), filter: changes('Фильтр для', '', 'истёк') },
  everyVM: 'всех машин', because: (incident) => `из-за инцидента «${incident}»`, byPolicy: (name) => `политика «${name}»`,
  began: (kind) => `У ${S} начался инцидент «${kind}».`, over: (kind) => `У ${S} закончился инцидент «${kind}».`,
  policy: (name, state, step) => ({
    proposed: `Политика «${name}» предложила меры для ${S}.`, stopped: `Политика «${name}» остановлена для ${S}.`,
    refused: `Политика «${name}» не смогла принять меры для ${S}.`,
  })[state] ?? (step > 1 ? `Политика «${name}» приняла следующую меру для ${S}.` : `Политика «${name}» сработала для ${S}.`),
  exempt: (what) => `Для ${S} сделано исключение из правила «${what}».`, exemptOver: (what) => `Для ${S} закончилось исключение из правила «${what}».`,
  quota: (size) => `Для ${S} задана квота трафика ${size}.`, quotaOver: `Квота трафика ${S} убрана.`,
  quotaAdded: (size) => `К квоте ${S} добавлено ${size} на этот период.`, quotaReset: `Для квоты ${S} начат новый период.`,
  mailSent: `${S}: письмо отправлено.`,
  mailFailed: `${S}: письмо отправить не удалось.`,
  fixed: `Клиент сообщил, что проблема ${S} исправлена.`,
  second: (address, node) => `Машина ${S} получила второй адрес ${address} на ${node}.`,
  dns: (address) => `Имя машины ${S} в DNS ведёт на ${address || 'её собственный адрес'}.`,
  takeover: (from, to) => `Машина ${S} связана с домашним сегментом через ${to} вместо ${from}.`,
  service: {
    began: `Приложение ${S} запущено.`, changed: `Приложение ${S} изменено.`, change_failed: `Изменить ${S} не удалось, всё осталось как было.`,
    transferred: `Приложение ${S} передано другому клиенту.`, ended: `Приложение ${S} остановлено.`,
  },
  silent: `Узел ${S} не отвечает.`, answersAgain: `Узел ${S} снова отвечает.`,
  problem: (text) => `На узле ${S} проблема. ${text}`, problemOver: (text) => `На узле ${S} больше нет этой проблемы: ${text}`,
  killed: (at) => `Агент узла ${S} был аварийно остановлен и снова запущен в ${at}.`,
  noQuorum: (from, to) => `${S} был без кворума с ${from} до ${to}: блокировки действовали, менять ничего было нельзя.`,
  nodes: { node_joined: `Узел ${S} присоединился.`, node_drained: `Узел ${S} выведен.`, node_undrained: `Узел ${S} снова в строю.`, node_retired: `Узел ${S} списан.` },
  hostJoined: `Хост приложений ${S} присоединился.`, hostLeft: `Хост приложений ${S} ушёл.`,
  owner: (from, to) => `Машина ${S} ${!to ? `больше не принадлежит клиенту ${from}` : from ? `передана от ${from} клиенту ${to}` : `теперь принадлежит клиенту ${to}`}.`,
  blocks: (n) => `Блокировки (${n})`,
  bulk: (type, why) => `${S} ${why} ${{
    block_agreed: 'запланированы', block_started: 'начались', block_changed: 'изменены', block_lifted: 'сняты', block_ended: 'истекли',
  }[type] ?? 'поставлены'}.`,
  added: `Машина ${S} добавлена.`,
  appeared: (node) => `Машина ${S} появилась на ${node}.`, moved: (from, to) => `Машина ${S} переехала с ${from} на ${to}.`,
  lost: (node) => `Машина ${S} потеряна вместе с ${node}.`, gone: `Машины ${S} больше нет на узлах: она выгружена, выключена или удалена.`, login: (from) => `Пользователь ${S} вошёл с адреса ${from}.`,
};
export default ru;
