import { short, targetOf } from '../lib/target';
import type { Problem } from '../lib/types';
import type { Own } from './en';
import { problems } from './problems.ru';

/** What a field of a request must contain, by its name. */
const wanted: Record<string, string> = {
  prefix: 'нужен адрес или сеть, например 192.0.2.7', addresses: 'нужны адреса или сети, например 192.0.2.7',
  ports: 'нужны порты, например tcp/25 или udp/1000-2000', port: 'нужно число от 1 до 65535', rate: 'нужно от 8 кбит/с до 1 Тбит/с', reason: 'нужны буквы a-z, цифры, _ и -', redirect_to: 'нужны адрес и порт, например 192.0.2.1:80',
  starts_at: 'нужно время', ends_at: 'конец должен быть позже начала', duration: 'нужна длительность, например 2h', since: 'нужно время', until: 'нужно время',
};

/** Why the source or the destination of a packet is refused, by the node's message. */
const refusedEnds: Record<string, string> = {
  'not an IPv4 or IPv6 address, nor a VM': 'нужен адрес, например 192.0.2.7, или имя машины',
  'no address of this VM is known': 'адреса этой машины неизвестны',
  'no packet goes from an address of one family to one of the other': 'оба адреса должны быть либо IPv4, либо IPv6',
};

const missing: Record<string, string> = { vm: 'Нет машины', account: 'Нет клиента', list: 'Нет списка', node: 'Нет узла', user: 'Нет пользователя' };

const fieldOf = (location = ''): string => location.replace(/\[\d+\]/g, '').split('.').filter((x) => !['from', 'to', 'protocol'].includes(x)).pop() ?? '';

function invalid(p: Problem, label: (field: string) => string): string | undefined {
  const errors = p.errors ?? [];
  const why = (e: (typeof errors)[number]) => wanted[fieldOf(e.location)] ?? refusedEnds[e.message];
  if (!errors.length || !errors.every(why)) return undefined;
  const texts = errors.map((e) => {
    const sent = typeof e.value === 'string' || typeof e.value === 'number' ? ` «${e.value}»` : '';
    return `${label(fieldOf(e.location))}${sent}: ${why(e)}`;
  });
  return `${[...new Set(texts)].join('; ')}.`;
}

function tooMany({ administrator, own, accounts, max_vms, max_addresses, filter, sender }: NonNullable<Problem['facts']>): string | undefined {
  if (filter) return `Это отрежет отправителей, которых пускает фильтр ${filter}, в том числе ${sender ?? ''}.`;
  if (administrator && own) return `Вы работаете с адреса ${administrator}: эта блокировка отрежет вас от всех узлов.`;
  if (administrator) return `С адреса ${administrator} управляют кластером: эта блокировка отрежет его от всех узлов.`;
  if (accounts) return `За последний час вы заблокировали клиентов: ${accounts}. Больше нельзя; предел может поднять администратор.`;
  if (max_addresses) return `Слишком широко: без подтверждения один запрос может затронуть машин: ${max_vms ?? 0}, адресов: ${max_addresses}.`;
  if (max_vms) return `Слишком широко: предел машин на один запрос (${max_vms}) может превысить только администратор.`;
  return undefined;
}

function noQuorum(alive: number, voters: number): string {
  if (voters === 1 && !alive) {
    return 'Сейчас войти нельзя: единственный узел с голосом недоступен. Все блокировки действуют. Запустите его или почините сеть. ' +
      'Если он потерян, убедитесь, что он выключен, и выполните на этом узле: systemctl stop palisade; palisade recover; systemctl start palisade';
  }
  return `Сейчас войти нельзя: из ${voters} узлов с голосом доступно ${alive}, а нужно ${Math.floor(voters / 2) + 1}. Все блокировки действуют. ` +
    'Откройте страницу другого узла или запустите недостающие узлы; их назовёт palisade status от root на этом узле.';
}

/** What the server refuses or warns of, in Russian. */
export const own: Own = {
  problems,
  why: {
    agent_silent: 'агент этого узла не отвечает; проверьте сеть или запустите его там: systemctl start palisade', unconfirmed: 'агент узла это ещё не подтвердил', no_member: 'этот узел больше не в кластере',
    unidentified: 'её интерфейсы и адреса неизвестны: объявите адреса или выясните, почему о них не сообщает гипервизор',
  },
  refusal: (p, label) => {
    const error = p.errors?.[0];
    const field = fieldOf(error?.location);
    const sent = typeof error?.value === 'string' ? error.value : '';
    switch (p.code) {
      case 'guard_conflict':
        if (field === 'vm') return `Машина ${sent} под защитой: её нельзя заблокировать.`;
        if (!p.facts?.protected) return undefined;
        return short(sent) === short(p.facts.protected) ? `Адрес ${short(sent)} под защитой: его нельзя заблокировать.` : `В ${sent} есть то, что нельзя блокировать: ${short(p.facts.protected)}.`;
      case 'too_many':
        return p.facts && tooMany(p.facts);
      case 'aborted':
        return 'Не выполнено из-за ошибки в этом же запросе.';
      case 'do_not_block':
        return p.facts?.until && `До ${p.facts.until} за неоплату не блокировать.`;
      case 'prefix_too_wide':
        return `Сеть ${sent} слишком широка.`;
      case 'ambiguous_name':
        return `Имя «${sent}» носят несколько машин: выберите одну из них.`;
      case 'not_found':
      case 'vm_not_found':
        return sent ? `${p.code === 'vm_not_found' || p.cause ? missing.vm : (missing[field] ?? 'Не найдено:')} «${sent}».` : undefined;
      case 'no_quorum':
        if (p.facts?.voters) return noQuorum(p.facts.voters_alive ?? 0, p.facts.voters);
        return 'Нет кворума: сейчас ничего изменить нельзя. Всё, что заблокировано, остаётся заблокированным.';
      case 'forbidden':
        return 'Ваша роль этого не позволяет.';
      case 'revision_mismatch':
        return 'Это уже изменил кто-то другой.';
      case 'invalid':
        return invalid(p, label);
    }
    return undefined;
  },
  warning: (b) => {
    const { id } = targetOf(b.target);
    if (b.warning?.endsWith('the replies are dropped')) {
      return 'Ваши клиенты тоже не смогут подключаться к этим адресам: ответы от них будут отброшены.';
    }
    switch (b.warning_code) {
      case 'wrong_direction':
        return 'Этого адреса нет ни у одной машины, а входящее направление касается только пакетов к нему. Для пакетов от него выберите исходящее.';
      case 'account_without_vms':
        return `У клиента ${id} сейчас нет машин. Проверьте, нет ли опечатки.`;
      case 'target_gone':
        return `Машины ${b.vm_name || id} сейчас нет: никто не отключён.`;
      case 'cuts_others':
        return `Это отключит и другие машины, у которых те же адреса. ${b.warning}`;
      case 'private_prefix':
        return `Это частная сеть: блокировка действует в сетях всех клиентов, которые её используют. ${b.warning}`;
      case 'key_used':
        return 'Ничего не заблокировано: этот запрос уже был выполнен раньше.';
    }
    return undefined;
  },
};
