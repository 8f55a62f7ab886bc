import type { en } from './en';

const ru: typeof en = {
  nav: 'Что было', short: 'События', title: 'Что было', search: 'Машина, клиент, адрес или человек', range: 'Время', own: 'Другое', from: 'С', until: 'До', timeHint: 'Например: вчера 22:00; пусто: сейчас', noTime: 'Это не время',
  ranges: { '1h': '1 час', '12h': 'Последние 12 часов', '1d': 'Сутки', '7d': '7 дней' },
  empty: 'За это время ничего не было', by: (who) => `кто: ${who}`, list: (name) => `список ${name}`,
  blocked: { drop: 'отключение от сети', reject: 'отключение от сети', limit: 'скорость ограничена', ports: 'порты закрыты', redirect: 'показывается заглушка',
    gate: 'новые соединения ограничены' },
  agreed: 'блокировка запланирована', changed: (id) => `блокировка ${id} изменена`, lifted: (id) => `блокировка ${id} снята`, ended: (id) => `блокировка ${id} закончилась, как назначено`,
  began: (kind) => `начало: ${kind}`, over: (kind) => `конец: ${kind}`,
  policy: (name, state, step) => `политика ${name}: ${{ proposed: 'предложена', stopped: 'остановлена', refused: 'отклонена' }[state] ?? `шаг ${step}`}`,
  second: (address, node) => `второй адрес ${address} на ${node}`, dns: (address) => `имя в DNS ведёт на ${address || 'её собственный адрес'}`,
  takeover: (from, to) => `связь с домашним сегментом через ${to} вместо ${from}`,
  service: { began: 'запуск', changed: 'изменение', change_failed: 'изменение не удалось, всё осталось как было', transferred: 'передача другому клиенту', ended: 'остановка' },
  silent: 'не отвечает', answersAgain: 'снова отвечает', problemOver: (text) => `проблемы больше нет: ${text}`,
  killed: (at) => `агент был аварийно остановлен и снова запущен в ${at}`,
  noQuorum: (from, to) => `без кворума с ${from} до ${to}: блокировки действовали, менять ничего было нельзя`,
  nodes: { node_joined: 'присоединился', node_drained: 'выведен', node_undrained: 'снова в строю', node_retired: 'списан' },
  hostJoined: 'новый хост приложений', hostLeft: 'хост приложений ушёл',
  owner: (from, to) => (!to ? `больше не принадлежит клиенту ${from}` : from ? `передана от ${from} клиенту ${to}` : `принадлежит клиенту ${to}`),
  blocks: (n) => `Блокировки (${n})`,
  bulk: { block_set: 'установлены', block_agreed: 'запланированы', block_started: 'начались', block_changed: 'изменены', block_lifted: 'сняты', block_ended: 'закончились' },
  appeared: (node) => `новая машина на ${node}`, moved: (from, to) => `переезд с ${from} на ${to}`, lost: (node) => `потеряна вместе с ${node}`, gone: 'удалена', login: (from) => `вход с адреса ${from}`,
};
export default ru;
