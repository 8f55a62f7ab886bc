import { isAddress } from '../../lib/bans';
import { accountTitle } from '../../lib/accountNames.svelte';
import { serviceHref } from '../../lib/services';
import { language, own, t } from '../../lib/i18n.svelte';
import { kindName } from '../../lib/incidents';
import type { IconName } from '../../lib/icons';
import { effectOf, isAutomatic, markOf, reasonOf, wordingOf } from '../../lib/restriction';
import { href, router } from '../../lib/router.svelte';
import { bytes, oneLine, short, targetOf, visible } from '../../lib/text';
import { local } from '../../lib/time';
import type { Moment } from '../../lib/types';
import { who } from '../../lib/who';
import { filterSet, paused, withTerms } from './blocks';
import { en } from './en';
import { exemptionSentence } from './exemption';
import { listSentence } from './lists';

/** An event as a sentence. */
export interface Sentence {
  icon: IconName;
  look: string;
  subject: string;
  to: string;
  /** The whole sentence, with SUBJECT in place of the subject. */
  text: string;
  /** The link of the text, for example to the block. */
  more: string;
  note: string;
}

export function sentenceOf(m: Moment): Sentence {
  const x = own(en);
  const node = (id: string | undefined) => visible(id ?? '', 30);
  const line = (icon: IconName, look: string, text: string, more = '', note = ''): Sentence => ({ icon, look, text, more, note, ...subjectOf(m) });
  const incident = m.incident ? href('incidents', m.incident) : '';
  const block = m.block ? href('blacklist', m.block) : '';
  const ofNode = (icon: IconName, look: string, text: string) => ({ ...line(icon, look, text), subject: m.node ?? '', to: href('nodes', m.node ?? '') });
  const at = (time: string | undefined) => local(time ?? '', language.lang);
  const problem = withoutCommands(t().errors.own?.problems[m.kind ?? ''] ?? visible(m.text ?? '', 300));
  const noteOf = (text = '') => visible(oneLine(text), 120);
  if (m.exemption) return { ...line('shield', 'muted', '', m.type === 'exception' ? '/all-vms' : '', noteOf(m.note)), ...exemptionSentence(m, m.exemption) };
  switch (m.type) {
    case 'incident_began':
      return line('siren', 'bad', x.began(kindName(m.kind ?? '')), incident);
    case 'incident_ended':
      return line('siren', 'ok', x.over(kindName(m.kind ?? '')), incident);
    case 'policy':
      return line('siren', m.kind === 'acting' ? 'muted' : 'pending', x.policy(visible(m.policy ?? '', 40), m.kind ?? '', m.step ?? 0), incident);
    case 'exception':
      return line('shield', 'muted', (m.event === 'ended' ? x.exemptOver : x.exempt)(m.effect ? effectOf(m.effect) : t().allVMs.title), '/all-vms');
    case 'quota':
      return line('pulse', 'muted', m.event === 'ended' ? x.quotaOver : x.quota(bytes(m.bytes ?? 0)));
    case 'quota_added':
      return line('pulse', 'muted', x.quotaAdded(bytes(m.bytes ?? 0)));
    case 'quota_reset':
      return line('pulse', 'muted', x.quotaReset);
    case 'mail_sent':
      return line('mail', 'muted', x.mailSent, '', noteOf(m.text));
    case 'mail_failed':
      return line('mail', 'warn', x.mailFailed, '/messages', noteOf(m.text));
    case 'fixed':
      return line('user', 'warn', x.fixed, incident);
    case 'list_entered':
      return { ...line('plus', 'pending', '', block), ...listSentence(m, 'entered') };
    case 'list_left':
      return { ...line('minus', 'muted', '', block), ...listSentence(m, 'left') };
    case 'list_had':
      return { ...line('list', 'pending', '', block), ...listSentence(m, 'had') };
    case 'second_address':
      return line('move', 'move', x.second(m.address ?? '', node(m.node)));
    case 'dns':
      return line('move', 'move', x.dns(m.address ?? ''));
    case 'takeover':
      return line('move', 'warn', x.takeover(node(m.before), node(m.node)));
    case 'service':
      return { ...line('globe', m.event === 'change_failed' ? 'warn' : 'muted', x.service[m.event ?? ''] ?? ''), to: serviceHref(m.kind ?? '', m.name ?? '') };
    case 'vm_new':
      return line('vms', 'muted', m.node ? x.appeared(node(m.node)) : x.added);
    case 'vm_moved':
      return line('move', 'move', x.moved(node(m.before), node(m.node)));
    case 'vm_lost':
      return line('warn', 'warn', x.lost(node(m.node)));
    case 'vm_gone':
      return line('x', 'muted', x.gone);
    case 'problem':
      return ofNode('warn', 'warn', m.kind === 'node_silent' ? x.silent : x.problem(problem));
    case 'problem_over':
      return ofNode('check', 'ok', m.kind === 'node_silent' ? x.answersAgain : x.problemOver(problem));
    case 'agent_killed':
      return ofNode('warn', 'warn', x.killed(at(m.began)));
    case 'node_joined':
    case 'node_drained':
    case 'node_undrained':
    case 'node_retired':
      return ofNode('nodes', 'muted', x.nodes[m.type]);
    case 'no_quorum':
      return { ...line('warn', 'bad', x.noQuorum(at(m.began), at(m.ended))), subject: t().nodes.fleet, to: '/nodes' };
    case 'host':
      return { ...line('globe', 'muted', m.event === 'began' ? x.hostJoined : x.hostLeft), to: '/apps' };
    case 'owner':
      return line('user', 'muted', x.owner(visible(accountTitle(m.former ?? ''), 80), visible(accountTitle(m.owner ?? ''), 80)), m.owner ? href('accounts', m.owner) : '');
    case 'login':
      return { ...line('user', 'muted', x.login(visible(m.from ?? '', 60))), subject: who(m.actor ?? '') };
  }
  const kind = t().incidents.kinds[m.incident_kind ?? ''];
  const why = kind ? x.because(kind) : reasonOf(m.reason ?? '');
  const isPause = m.type === 'block_paused';
  const text = isPause ? paused(m, why) : (x.changed[wordingOf(m.effect)][m.type] ?? x.set[m.effect?.shape ?? 'drop'] ?? filterSet)(why);
  const over = m.type === 'block_lifted' || m.type === 'block_ended';
  const began = m.type === 'block_set' || m.type === 'block_started';
  const { icon, look } = began ? markOf(m.effect)
    : over ? { icon: 'unlock' as const, look: 'ok' } : { icon: 'clock' as const, look: 'pending' };
  const note = noteOf(m.unblock_note ?? (m.policy || isAutomatic(m) ? '' : m.note));
  const sentence = line(icon, look, withTerms(text, m.effect), block, note);
  if (!m.count) return sentence;
  const state = { block_lifted: 'lifted', block_ended: 'ended' }[m.type as string] ?? 'all';
  const search = router.query.get('search') ?? '';
  const within = isAddress(search) ? `&search=${encodeURIComponent(search)}` : ''; // or the list would leave out bans
  return { ...sentence, subject: x.blocks(m.count), to: `/blacklist?state=${state}&reason=${encodeURIComponent(m.reason ?? '')}${within}`, text: isPause ? text : x.bulk(m.type, why), more: '' };
}

function subjectOf(m: Moment): Pick<Sentence, 'subject' | 'to'> {
  if (m.vm || !m.target) return { subject: m.name || m.vm || m.address || '', to: m.vm ? href('vms', m.vm) : '' };
  if (m.target.all_vms) return { subject: own(en).everyVM, to: '/all-vms' };
  const { kind, id } = targetOf(m.target);
  if (kind === 'list') return { subject: own(en).list(id), to: href('lists', id) };
  return { subject: kind === 'account' ? accountTitle(id) : short(id), to: kind === 'account' ? href('accounts', id) : '' };
}

/** Says who did it, unless the sentence says that, or nobody did. */
export function authorOf({ actor, type }: Moment): string {
  if (!actor || actor.startsWith('quota:') || type.startsWith('vm_') || ['login', 'problem', 'host', 'fixed', 'node_joined'].includes(type)) return '';
  if (actor.startsWith('policy:')) return type === 'policy' ? '' : own(en).byPolicy(who(actor));
  return own(en).by(who(actor));
}

/** Removes the sentences of a problem's advice that name a command. */
function withoutCommands(text: string): string {
  return text.split(/(?<=\.) (?=[A-ZА-Я])/).filter((s, i) => i === 0 || !/\b(palisade|systemctl|journalctl|nft|sysctl) /.test(s)).join(' ');
}
