// The texts of refusals and failed downloads.
import { language, t, type Lang } from '../lib/i18n.svelte';

/** The names of fields for errors that are shown without their form. */
function names(): Record<string, string> {
  const { access, block, blocks, explain, targets, vms } = t();
  return {
    target: blocks.target,
    prefix: targets.prefix,
    vm: targets.vm,
    account: targets.account,
    list: targets.list,
    owner: vms.owner,
    addresses: vms.columns.addresses,
    kind: block.kind,
    direction: block.direction,
    ports: block.ports,
    rate: block.rate,
    reason: block.reason,
    note: block.note,
    redirect_to: block.redirectTo,
    starts_at: block.start,
    ends_at: block.end,
    until: block.end,
    duration: block.end,
    name: access.name,
    expires_at: access.expires,
    src: explain.src,
    dst: explain.dst,
    port: explain.port,
  };
}

const en = {
  names,
  aValue: 'A value',
  line: (n: string) => `Line ${n}`,
  adminCan: 'An admin can override this.',
  saveAnyway: 'Save anyway',
  tickFirst: (label: string) => `To go on, tick “${label}”.`,
  /** Texts in place of those of the node, which are meant for programs. */
  instead: {
    no_quorum: 'This node has no quorum.',
    outcome_unknown: 'The fleet did not confirm this in time.',
    revision_mismatch: 'Somebody else has changed this.',
    idempotency_key_used: 'An earlier try with other values has reached the fleet. Close this form, and check what it changed.',
  } as Record<string, string>,
  /** The node's frequent messages about a field, and what the page says instead. */
  messages: [
    [/^(is missing|is empty(: give a value.*)?)$/, 'enter a value'],
    [/^want a whole number that is .*/, 'enter a smaller number, without a sign or a fraction'],
    [/^must match the pattern .*/, 'is not written in the expected form'],
  ] as [RegExp, string][],
  downloading: 'The file is being downloaded. Keep this page open.',
  notDownloaded: 'The file was not downloaded.',
  interrupted: 'The connection to the node failed. Try again.',
};

const ru: typeof en = {
  names,
  aValue: 'Значение',
  line: (n) => `Строка ${n}`,
  adminCan: 'Администратор может снять это ограничение.',
  saveAnyway: 'Всё равно сохранить',
  tickFirst: (label) => `Чтобы продолжить, отметьте «${label}».`,
  instead: {
    no_quorum: 'У этого узла нет кворума.',
    outcome_unknown: 'Кластер не подтвердил это вовремя.',
    revision_mismatch: 'Это уже изменил кто-то другой.',
    idempotency_key_used: 'До кластера дошла прежняя попытка с другими значениями. Закройте форму и проверьте, что она изменила.',
  },
  messages: [
    [/^(is missing|is empty(: give a value.*)?)$/, 'введите значение'],
    [/^want a whole number that is .*/, 'введите число поменьше, без знака и дробной части'],
    [/^must match the pattern .*/, 'неверная запись'],
    [/^want a whole number from 0 to (\d+)$/, 'нужно целое число от 0 до $1'],
    [/^want a whole number$/, 'нужно целое число'],
    [/^want a number$/, 'нужно число'],
    [/^want at least ([\d.]+)$/, 'нужно не меньше $1'],
    [/^want at most ([\d.]+)$/, 'нужно не больше $1'],
    [/^want at least (\d+) characters$/, 'символов должно быть не меньше $1'],
    [/^want at most (\d+) characters$/, 'символов должно быть не больше $1'],
    [/^want a duration,? (?:for example|such as) (\w+)$/, 'нужна длительность, например $1'],
    [/^want a duration from (\w+) to (\w+), for example (\w+)$/, 'нужна длительность от $1 до $2, например $3'],
    [/^want a URL such as (\S+) or (\S+)$/, 'нужен адрес, например $1 или $2'],
    [/^want a URL such as (\S+)$/, 'нужен адрес, например $1'],
    [/^want (?:an|the sender's) e-mail address.*/, 'нужен адрес почты без имени, например ann@example.com'],
    [/^(?:want (?:the name of )?a|is not a valid) time zone.*/, 'нужен часовой пояс, например Europe/Moscow'],
    [/^(".*") is not a duration: .*/, '$1 — не длительность; нужно, например, 10m, 72h или 7d'],
    [/^has passed$/, 'это время уже прошло'],
  ],
  downloading: 'Идёт загрузка файла. Не закрывайте страницу.',
  notDownloaded: 'Файл не загружен.',
  interrupted: 'Связь с узлом прервалась. Попробуйте снова.',
};

const all: Record<Lang, typeof en> = { en, ru };

/** The texts in the present language. */
export const errorTexts = () => all[language.lang];
