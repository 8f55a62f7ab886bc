// The reasons why traffic may be missing from a bill. Ledgers and statements store them as English texts, so the page recognizes them by
// their words. A unit test compares these with the node's.
import type { Lang } from '../../lib/languages';

const countingBegan = 'counting began at {}';

/** Each {} stands for a text that is kept, or translated if it is a reason itself. The first entry that fits is used. */
export const russianGaps: [english: string, russian: string][] = [
  ['VM {} is not counted: {}', 'трафик машины {} не учитывается: {}'],
  ['VM {} runs on {}, which does not answer', 'машина {} работает на узле {}, который не отвечает'],
  [countingBegan, 'учёт начался {}'],
  ['counting was switched off at {}', 'учёт был выключен {}'],
  ['the counters were set back after {}', 'счётчики уменьшились после {}'],
  ['the counters were lost after {}, as in a restart of the node', 'счётчики потеряны после {}, как при перезагрузке узла'],
  ['the node has not reported its traffic after {}', 'узел не сообщал о её трафике после {}'],
  ['the file with its last counter readings was damaged', 'файл с последними показаниями её счётчиков был повреждён'],
  [
    'it changed hands while the agent did not run, so its traffic in that time is waived',
    'она сменила владельца, пока агент не работал, поэтому трафик за это время списан',
  ],
  [
    'the agent did not run when the period began, so its first traffic is in an earlier period',
    'в начале периода агент не работал, поэтому её первый трафик учтён в прошлом периоде',
  ],
  ['another VM got its interface while the agent did not run', 'её интерфейс перешёл к другой машине, пока агент не работал'],
  ["it ran while the node did not have the fleet's state", 'она работала, пока у узла не было состояния кластера'],
  ['it may have had traffic before its node began to count it', 'у неё мог быть трафик до того, как узел начал его учитывать'],
  ['up to {} passed before it was counted', 'до начала учёта прошло не больше {}'],
  ['it was not counted: {}', 'её трафик не учитывался: {}'],
  ['the feature quota was off on its node', 'на её узле была выключена функция quota'],
  [
    'traffic through devices other than NICs, such as proxies, is not counted',
    'трафик не через сетевые карты, например через прокси, не учитывается',
  ],
  [
    'a flowtable of another program on its node let established connections bypass the counters',
    'flowtable другой программы на её узле пускала установленные соединения мимо счётчиков',
  ],
  ['packets of its interface {} do not pass the rules of its node', 'пакеты её интерфейса {} идут мимо правил узла'],
  ['Palisade is bypassed there, and touches no packet; to end that: {}', 'на узле включён обход Palisade; чтобы выключить его: {}'],
  ['it only watches, and touches no packet', 'узел только наблюдает и не трогает пакеты'],
  ['its file for {} is damaged', 'его файл за {} повреждён'],
  ['it was retired, and no node has a copy of its sums', 'он выведен из кластера, и копии его сумм нет ни на одном узле'],
  ['its sums were not copied after it went back to an earlier version', 'его суммы не копировались после возврата к прежней версии'],
  ['it does not know: it has another version, or this is switched off there', 'у него нет данных: там другая версия или это выключено'],
  ['it did not answer in time', 'он не ответил вовремя'],
  ['it did not answer: {}', 'он не ответил: {}'],
  ['its present traffic is not known', 'её текущий трафик неизвестен'],
  ['its statement may differ: {}', 'выписка может отличаться: {}'],
  ['more gaps than a line can list', 'пропусков больше, чем помещается в строке счёта'],
  ['VM {}: {}', 'машина {}: {}'],
];

/** The first {} of a text with two is a name, which has no spaces. */
function patternOf(english: string): RegExp {
  const groups = english.split('{}').length > 2 ? english.replace('{}', '(\\S+)') : english;
  return new RegExp(`^${groups.replace('{}', '(.+)')}$`);
}

const patterns = russianGaps.map(([english, russian]) => ({ pattern: patternOf(english), russian }));

function inRussian(why: string): string {
  for (const { pattern, russian } of patterns) {
    const parts = pattern.exec(why)?.slice(1);
    if (parts) return russian.replaceAll('{}', () => inRussian(parts.shift() ?? ''));
  }
  return why;
}

/** Translates a reason, which may begin with a node's id. What is not recognized stays English. */
export function gapText(why: string, lang: Lang): string {
  if (lang === 'en') return why;
  const node = /^\S+: /.exec(why)?.[0] ?? '';
  return node + inRussian(why.slice(node.length));
}

/** How far apart the nodes of a fleet may begin to count, in ms. A node that begins later may have lost its ledger. */
const startSpread = 3_600_000;

/** Separates the start of counting, which every line of a fleet's first period has, from the gaps that need attention. */
export function splitGaps(reasons: string[]): { since: string; gaps: string[] } {
  const startOf = (why: string) => new RegExp(`: ${countingBegan.replace('{}', '(\\S+)')}$`).exec(why)?.[1];
  const starts = reasons.flatMap((why) => startOf(why) ?? []).sort();
  const [first = '', last = ''] = [starts[0], starts.at(-1)];
  if (Date.parse(last) - Date.parse(first) > startSpread) return { since: '', gaps: reasons };
  return { since: last, gaps: reasons.filter((why) => !startOf(why)) };
}
