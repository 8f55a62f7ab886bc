// The texts about modes, recommended policies, and those that cover the same incidents. They are loaded with the page of policies.
import { language, type Lang } from '../lib/i18n.svelte';

const en = {
  ready: 'Recommended policies',
  purposes: {
    spam: 'for VMs that send spam',
    'floods-from-us': 'for VMs that flood others',
    'attacks-on-us': 'for VMs under attack',
  } as Record<string, string>,
  modeHints: {
    tell: 'The incident is listed, and no other policy responds to it. Use this to exempt a VM.',
    propose: 'The blocks are proposed here and on the overview, where you can approve them.',
    act: 'The blocks are applied automatically, on all nodes, within seconds.',
  } as Record<string, string>,
  enable: 'Enable',
  enabled: 'enabled',
  lastWeek: (n: number) => `In the last 7 days it would have blocked ${n ? `${n} ${n === 1 ? 'VM' : 'VMs'}` : 'nothing'}.`,
  hidden: 'Hidden.',
  respondsInstead: (policy: string, kinds: string) => `The policy ${policy} responds instead to: ${kinds}.`,
  conflict: (policy: string, kinds: string) => `Only one policy responds to an incident, and ${policy} already covers: ${kinds}.`,
  wouldBeDeleted: 'If you replace it, it is deleted.',
  keepsOthers: 'If you replace it, it keeps its other incidents.',
  takeOver: 'Replace it for these incidents',
  replace: 'Replace',
  mustResolve: 'Another policy covers these incidents. Replace it, or choose others.',
  automaticRate: 'Automatic rate',
};

const ru: typeof en = {
  ready: 'Готовые политики',
  purposes: {
    spam: 'для машин, рассылающих спам',
    'floods-from-us': 'для машин с исходящим флудом',
    'attacks-on-us': 'для атакуемых машин',
  },
  modeHints: {
    tell: 'Инцидент попадёт в список, и другие политики на него не ответят. Так делают исключение для машины.',
    propose: 'Блокировки предлагаются здесь и в обзоре. Одна кнопка вводит их в действие.',
    act: 'Блокировки ставятся сами, на всех узлах, за секунды.',
  },
  enable: 'Включить',
  enabled: 'включена',
  lastWeek: (n) => `За последние 7 дней она ${n ? `заблокировала бы машин: ${n}` : 'ничего не заблокировала бы'}.`,
  hidden: 'Перекрыта.',
  respondsInstead: (policy, kinds) => `Вместо неё политика ${policy} отвечает на: ${kinds}.`,
  conflict: (policy, kinds) => `На инцидент отвечает только одна политика, а ${policy} уже охватывает: ${kinds}.`,
  wouldBeDeleted: 'При замене она будет удалена.',
  keepsOthers: 'При замене остальные её инциденты сохранятся.',
  takeOver: 'Заменить её для этих инцидентов',
  replace: 'Заменить',
  mustResolve: 'Эти инциденты охватывает другая политика. Замените её или выберите другие.',
  automaticRate: 'Автоматически',
};

const all: Record<Lang, typeof en> = { en, ru };

/** The texts in the present language. */
export const policyTexts = () => all[language.lang];
