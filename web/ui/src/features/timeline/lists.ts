// Sentences about the content of lists. Their texts are not in en.ts, which is part of the page's first load.
import { language } from '../../lib/i18n.svelte';
import { href } from '../../lib/router.svelte';
import { visible } from '../../lib/text';
import { local } from '../../lib/time';
import type { ListGap, Moment } from '../../lib/types';
import { SUBJECT as S } from './subject';

const en = {
  entered: (addresses: string) => `${addresses} entered the list ${S}`,
  left: (addresses: string) => `${addresses} left the list ${S}`,
  had: (addresses: string) => `The list ${S} already had ${addresses}`,
  more: (n: number) => ` and ${n} more`,
  entry: (prefix: string) => `, as part of ${prefix}`,
  since: (at: string) => `, at some time since ${at}`,
  block: (id: string) => ` Block ${id} used the list then.`,
  gap: (list: string, from: string, until: string) => `It is not known what the list ${list} had from ${from} to ${until}.`,
  tooMany: ' Search for fewer addresses.',
};

const ru: typeof en = {
  entered: (addresses) => `В список ${S} добавлено: ${addresses}`,
  left: (addresses) => `Из списка ${S} удалено: ${addresses}`,
  had: (addresses) => `В списке ${S} уже было: ${addresses}`,
  more: (n) => ` и ещё ${n}`,
  entry: (prefix) => `, в составе ${prefix}`,
  since: (at) => `, в неизвестный момент после ${at}`,
  block: (id) => ` Список тогда использовала блокировка ${id}.`,
  gap: (list, from, until) => `Неизвестно, что было в списке ${list} с ${from} до ${until}.`,
  tooMany: ' Укажите в поиске меньше адресов.',
};

const texts = () => ({ en, ru })[language.lang];
const at = (time: string) => local(time, language.lang);

/** The sentence for addresses that entered or left a list, or that it already had. */
export function listSentence(m: Moment, event: 'entered' | 'left' | 'had'): { text: string; subject: string; to: string } {
  const x = texts();
  const addresses = (m.addresses ?? []).join(', ') + (m.more_addresses ? x.more(m.more_addresses) : '');
  const vague = m.began && Date.parse(m.at) - Date.parse(m.began) >= 1000 ? x.since(at(m.began)) : '';
  const list = m.target?.list ?? '';
  const text = `${x[event](addresses)}${m.entry ? x.entry(m.entry) : ''}${vague}.${m.block ? x.block(m.block) : ''}`;
  return { text, subject: list, to: href('lists', list) };
}

/** Says for which times the content of lists is not known. Gaps that overlap, as those of several pages do, are joined. */
export function gapSentences(gaps: ListGap[]): string[] {
  const joined: ListGap[] = [];
  for (const gap of [...gaps].sort((a, b) => a.list.localeCompare(b.list) || Date.parse(a.from) - Date.parse(b.from))) {
    const last = joined[joined.length - 1];
    if (last?.list !== gap.list || Date.parse(gap.from) > Date.parse(last.until)) joined.push({ ...gap });
    else if (Date.parse(gap.until) > Date.parse(last.until)) last.until = gap.until;
  }
  const x = texts();
  return joined.map((gap) => x.gap(visible(gap.list, 64), at(gap.from), at(gap.until)) + (gap.too_many ? x.tooMany : ''));
}
