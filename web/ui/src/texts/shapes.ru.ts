import type * as english from './shapes.en';

type Wording = typeof english.wordings.gate;

/** Takes a noun in the nominative and the accusative, and a function that chooses between the feminine and the masculine form. */
function about(noun: string, object: string, form: (feminine: string, masculine: string) => string): Wording {
  const name = noun.charAt(0).toUpperCase() + noun.slice(1);
  const a = form('а', '');
  const planned = `запланированн${form('ая', 'ый')} ${noun}`;
  return {
    name,
    add: `Включить ${object}`,
    added: `Нов${form('ая', 'ый')} ${noun}`,
    edit: `Изменить ${object}`,
    lift: 'Снять',
    liftTitle: `Снять ${object}`,
    liftAt: 'Когда снять',
    liftNote: 'Заметка о снятии',
    liftAsk: (why) => `Снимается только ${form('эта', 'этот')} ${noun}, поставленн${form('ая', 'ый')} ${why}. Другие остаются.`,
    lifting: 'Снятие',
    lifted: `снят${a}`,
    cancel: 'Отменить',
    cancelAsk: `Запланированн${form('ая', 'ый')} ${noun} не начнёт действовать.`,
    again: 'Повторить',
    resume: `Вернуть ${object} сейчас`,
    noEnd: 'пока не снимут',
    notYet: `— ${noun} ещё НЕ действует:`,
    mayStay: `Возможно, ${noun} ещё действует`,
    returns: (who) => `При следующем инциденте ${noun} вернётся (${who}).`,
    outlasted: (why, end) => `Этот трафик ${end ? `до ${end}` : 'бессрочно'} останавливает другое правило, поставленное ${why}:`,
    willEnd: (at) => `${name} действует до ${at}, затем снимется сам${a}.`,
    willPause: (at) => `${name} не действует до ${at}. Затем он${a} вернётся сам${a}.`,
    outlived: (at) => `${name} снимается: он${a} закончил${form('ась', 'ся')} бы до ${at}.`,
    scheduled: (of, at) => `${name} ${of} назначен${a} на ${at}.`,
    lasts: (of, at) => `${name} ${of} продлится до ${at}.`,
    paused: (of, at) => `${name} ${of} приостановлен${a} и вернётся ${at}.`,
    over: (of) => `${of}: ${noun} снят${a}.`,
    cancelled: (of) => `${of}: ${planned} отмен${form('ена', 'ён')}.`,
    since: (why, at) => `${name} ${why} стоит с ${at}.`,
    byPolicy: (policy, incident, at) => `${name} по политике «${policy}» стоит с ${at} из-за инцидента «${incident}».`,
    planned: (why, at, what) => `На ${at} назначен${a} ${noun} ${why}: ${what}.`,
    ends: {
      time: (at) => `${name} остаётся до ${at}.`,
      period: (at) => `${name} остаётся до ${at} или пока не добавят трафик.`,
      incident: (_, kind = '') => `${name} остаётся, пока инцидент${kind && ` «${kind}»`} открыт.`,
      person: () => `${name} остаётся, пока ${form('её', 'его')} не снимут.`,
    },
    stillOn: `Его ${noun} ещё действует.`,
    hasEnded: `Его ${noun} закончил${form('ась', 'ся')}.`,
    wasSet: (why, what) => `Поставлен${a} ${noun} ${why}${what && `: ${what}`}`,
    wasLifted: (why) => `${name} ${why} снят${a}`,
    expired: (why) => `${name} ${why} ${form('истекла', 'истёк')}`,
  };
}

const block = about('блокировка', 'блокировку', (feminine) => feminine);
const restriction: Wording = {
  ...block,
  add: 'Заблокировать',
  liftAt: 'Когда разблокировать',
  noEnd: 'пока не разблокируют',
  notYet: 'ещё НЕ ограничена:',
  mayStay: 'Возможно, она ещё отключена',
  outlasted: (why, end) => `Остаётся блокировка ${why}, ${end ? `до ${end}` : 'бессрочная'}:`,
  outlived: (at) => `${block.outlived(at)} Потом биллинг и правила смогут блокировать снова.`,
  over: (of) => `${of}: это ограничение снято.`,
};

export const wordings: typeof english.wordings = {
  cutOff: { ...restriction, notYet: 'ещё НЕ отключена:' },
  restriction,
  gate: about('защита', 'защиту', (feminine) => feminine),
  filter: about('фильтр', 'фильтр', (_, masculine) => masculine),
};

export const filters: typeof english.filters = {
  trafficTo: 'трафик к',
  list: (name) => `список ${name}`,
  from: (senders) => `запрет пакетов (${senders})`,
  newFrom: (senders) => `запрет входящих соединений (${senders})`,
  closedFor: (ports, senders) => `${ports} закрыт для: ${senders}`,
  openFor: (ports, senders) => `${ports} открыт только для: ${senders}`,
};
