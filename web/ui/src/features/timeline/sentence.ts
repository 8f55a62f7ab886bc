import { serviceHref } from '../../lib/services';
import { language, own, t } from '../../lib/i18n.svelte';
import { kindName } from '../../lib/incidents';
import type { IconName } from '../../lib/icons';
import { href } from '../../lib/router.svelte';
import { short, targetOf, visible } from '../../lib/text';
import { local } from '../../lib/time';
import type { Moment } from '../../lib/types';
import { who } from '../../lib/who';
import { en } from './en';

/** An event as a sentence. */
export interface Sentence {
  icon: IconName;
  look: string;
  subject: string;
  to: string;
  text: string;
  /** The link of the text, for example to the block. */
  more: string;
  why: string;
}

export function sentenceOf(m: Moment): Sentence {
  const x = own(en);
  const node = (id: string | undefined) => visible(id ?? '', 30);
  const line = (icon: IconName, look: string, text: string, more = '', why = ''): Sentence => ({
    icon, look, text, more, why, subject: m.name || m.vm || '', to: m.vm ? href('vms', m.vm) : '',
  });
  const incident = m.incident ? href('incidents', m.incident) : '';
  const ofNode = (icon: IconName, look: string, text: string) => ({ ...line(icon, look, text), subject: m.node ?? '', to: href('nodes', m.node ?? '') });
  const at = (time: string | undefined) => local(time ?? '', language.lang);
  const problem = m.kind === 'node_silent' ? x.silent : (t().errors.own?.problems[m.kind ?? ''] ?? visible(m.text ?? '', 300));
  switch (m.type) {
    case 'incident_began':
      return line('siren', 'bad', x.began(kindName(m.kind ?? '')), incident);
    case 'incident_ended':
      return line('siren', 'ok', x.over(kindName(m.kind ?? '')), incident);
    case 'policy':
      return line('siren', m.kind === 'acting' ? 'blocked' : 'pending', x.policy(visible(m.policy ?? '', 40), m.kind ?? '', m.step ?? 0), incident);
    case 'second_address':
      return line('move', 'move', x.second(m.address ?? '', node(m.node)));
    case 'dns':
      return line('move', 'move', x.dns(m.address ?? ''));
    case 'takeover':
      return line('move', 'warn', x.takeover(node(m.before), node(m.node)));
    case 'service':
      return { ...line('globe', m.event === 'change_failed' ? 'warn' : 'muted', x.service[m.event ?? ''] ?? ''), to: serviceHref(m.kind ?? '', m.name ?? '') };
    case 'vm_new':
      return line('vms', 'muted', x.appeared(node(m.node)));
    case 'vm_moved':
      return line('move', 'move', x.moved(node(m.before), node(m.node)));
    case 'vm_lost':
      return line('warn', 'warn', x.lost(node(m.node)));
    case 'vm_gone':
      return line('x', 'muted', x.gone);
    case 'problem':
      return ofNode('warn', 'warn', problem);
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
      return line('user', 'muted', x.owner(visible(m.former ?? '', 40), visible(m.owner ?? '', 40)), m.owner ? href('accounts', m.owner) : '');
    case 'login':
      return { ...line('user', 'muted', x.login(visible(m.from ?? '', 60))), subject: who(m.actor ?? '') };
  }
  const id = m.block ?? '';
  const text = {
    block_set: x.blocked[m.kind ?? ''] ?? '', block_started: x.blocked[m.kind ?? ''] ?? '', block_agreed: x.agreed, block_changed: x.changed(id), block_lifted: x.lifted(id), block_ended: x.ended(id),
  }[m.type];
  const over = m.type === 'block_lifted' || m.type === 'block_ended';
  const icon = over ? 'unlock' : m.type === 'block_set' || m.type === 'block_started' ? 'ban' : 'clock';
  const reason = t().reasons[m.reason ?? ''] ?? visible(m.reason ?? '', 30);
  const sentence = line(icon, over ? 'ok' : icon === 'ban' ? 'blocked' : 'pending', text, href('blacklist', id), [reason, m.note ? visible(m.note.replace(/\n/g, ' '), 120) : ''].filter(Boolean).join(' · '));
  if (m.count) {
    const state = { block_lifted: 'lifted', block_ended: 'ended' }[m.type as string] ?? 'all';
    return { ...sentence, subject: x.blocks(m.count), to: `/blacklist?state=${state}&reason=${encodeURIComponent(m.reason ?? '')}`, text: x.bulk[m.type] ?? '', more: '' };
  }
  if (m.vm || !m.target) return sentence;
  if (m.target.all_vms) return { ...sentence, subject: t().allVMs.name };
  const target = targetOf(m.target);
  return { ...sentence, subject: target.kind === 'list' ? x.list(target.id) : short(target.id), to: target.kind === 'account' ? href('accounts', target.id) : target.kind === 'list' ? href('lists', target.id) : '' };
}
