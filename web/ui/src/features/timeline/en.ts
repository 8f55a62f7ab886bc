import type { Kind } from '../../lib/types';

export const en = {
  nav: 'What happened', short: 'Events', title: 'What happened', search: 'VM, account, address or person', range: 'Time', own: 'Other', from: 'From', until: 'Until', timeHint: 'For example yesterday 22:00; empty for now', noTime: 'This is not a time',
  ranges: { '1h': '1 hour', '12h': 'The last 12 hours', '1d': '1 day', '7d': '7 days' } as Record<string, string>,
  empty: 'Nothing happened in this time', by: (who: string) => `by ${who}`, list: (name: string) => `list ${name}`,
  blocked: { drop: 'is cut off', reject: 'is cut off', limit: 'is slowed down', ports: 'has ports closed', redirect: 'shows the “suspended” page',
    gate: 'gets a gate: new connections are limited' } satisfies Record<Kind, string> as Record<string, string>,
  agreed: 'will be blocked', changed: (id: string) => `block ${id} is changed`, lifted: (id: string) => `is no longer blocked by ${id}`, ended: (id: string) => `is no longer blocked by ${id}, as agreed`,
  began: (kind: string) => `– ${kind} begins`, over: (kind: string) => `– ${kind} is over`,
  policy: (name: string, state: string, step: number) => `– policy ${name} ${{ proposed: 'is proposed', stopped: 'is stopped', refused: 'is refused' }[state] ?? `takes step ${step}`}`,
  second: (address: string, node: string) => `gets the second address ${address} on ${node}`, dns: (address: string) => `– its DNS name leads to ${address || 'its own address again'}`,
  takeover: (from: string, to: string) => `reaches its home segment through ${to} instead of ${from}`,
  service: { began: 'is started', changed: 'is changed', change_failed: 'stays as it was: the change has failed', transferred: 'goes to another account', ended: 'is stopped' } as Record<string, string>,
  silent: 'does not answer', answersAgain: 'answers again', problemOver: (text: string) => `– no longer a problem: ${text}`,
  killed: (at: string) => `– its agent was killed or lost power, and started again at ${at}`,
  noQuorum: (from: string, to: string) => `had no quorum from ${from} to ${to}: blocks stayed in force, and nothing could be changed`,
  nodes: { node_joined: 'has joined', node_drained: 'is drained', node_undrained: 'is back in service', node_retired: 'is retired' },
  hostJoined: 'has joined as a host for apps', hostLeft: 'has left as a host for apps',
  owner: (from: string, to: string) => (!to ? `no longer belongs to ${from}` : from ? `goes from ${from} to ${to}` : `belongs to ${to}`),
  blocks: (n: number) => `${n} blocks`,
  bulk: { block_set: 'are set', block_agreed: 'are planned', block_started: 'start', block_changed: 'are changed', block_lifted: 'are lifted', block_ended: 'end as agreed' } as Record<string, string>,
  appeared: (node: string) => `appeared on ${node}`, moved: (from: string, to: string) => `moved from ${from} to ${to}`, lost: (node: string) => `is lost with ${node}`, gone: 'is deleted', login: (from: string) => `logged in from ${from}`,
};
