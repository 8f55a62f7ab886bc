import type { Shape } from '../../lib/types';
import { SUBJECT as S } from './subject';

type Text = (why: string) => string;
const blocked: Text = (why) => `${S} was blocked ${why}.`;
const slowed: Text = (why) => `${S} was slowed down ${why}.`;
const closed: Text = (why) => `Ports of ${S} were closed ${why}.`;
const changes = (noun: string): Record<string, Text> => ({
  block_agreed: (why) => `A ${noun} ${S} was scheduled ${why}.`, block_changed: (why) => `The ${noun} ${S} ${why} was changed.`,
  block_lifted: (why) => `The ${noun} ${S} ${why} was lifted.`, block_ended: (why) => `The ${noun} ${S} ${why} expired.`,
});
const block = changes('block of');

export const en = {
  nav: 'Activity', short: 'Activity', title: 'Activity', search: 'VM, account, address or person', range: 'Time', own: 'Custom', from: 'From', until: 'Until', timeHint: 'For example yesterday 22:00; empty for now',
  ranges: { '1h': '1 hour', '12h': '12 hours', '1d': '1 day', '7d': '7 days' } as Record<string, string>,
  incomplete: 'This node’s audit log lacks some records of this period, so activity may be missing.',
  empty: 'No activity in this period', by: (who: string) => `by ${who}`, list: (name: string) => `list ${name}`,
  set: {
    drop: blocked, reject: blocked, new_only: blocked, redirect: (why) => `${S} got the suspension page ${why}.`,
    limit: slowed, public_limit: slowed, ports: closed, public_ports: closed,
    gate: (why) => `A gate was set ${why} to protect ${S}.`,
  } satisfies Record<Exclude<Shape, `keep_out${string}` | 'allow_only'>, Text> as Partial<Record<Shape, Text>>,
  changed: { cutOff: block, restriction: block, gate: changes('gate for'), filter: changes('filter for') },
  everyVM: 'every VM', because: (incident: string) => `because of “${incident}”`, byPolicy: (name: string) => `by the policy “${name}”`,
  began: (kind: string) => `The incident “${kind}” began on ${S}.`, over: (kind: string) => `The incident “${kind}” on ${S} is over.`,
  policy: (name: string, state: string, step: number) => ({
    proposed: `The policy “${name}” proposed to act on ${S}.`, stopped: `The policy “${name}” was stopped for ${S}.`,
    refused: `The policy “${name}” could not act on ${S}.`,
  })[state] ?? (step > 1 ? `The policy “${name}” took a further measure for ${S}.` : `The policy “${name}” began to act on ${S}.`),
  exempt: (what: string) => `${S} was exempted from “${what}”.`, exemptOver: (what: string) => `${S} is no longer exempt from “${what}”.`,
  quota: (size: string) => `The traffic quota of ${S} was set to ${size}.`, quotaOver: `The traffic quota of ${S} was removed.`,
  quotaAdded: (size: string) => `${S} got ${size} more traffic for this period.`, quotaReset: `The traffic quota of ${S} began a new period.`,
  mailSent: `A mail to ${S} was sent.`,
  mailFailed: `A mail to ${S} could not be sent.`,
  fixed: `The customer said that the problem of ${S} is fixed.`,
  second: (address: string, node: string) => `${S} got the second address ${address} on ${node}.`,
  dns: (address: string) => `The DNS name of ${S} leads to ${address || 'its own address again'}.`,
  takeover: (from: string, to: string) => `${S} reaches its home segment through ${to} instead of ${from}.`,
  service: {
    began: `${S} was started.`, changed: `${S} was changed.`, change_failed: `A change of ${S} failed, so it stays as it was.`,
    transferred: `${S} went to another account.`, ended: `${S} was stopped.`,
  } as Record<string, string>,
  silent: `${S} does not answer.`, answersAgain: `${S} answers again.`,
  problem: (text: string) => `${S} has a problem: ${text}`, problemOver: (text: string) => `${S} no longer has this problem: ${text}`,
  killed: (at: string) => `The agent of ${S} was killed or lost power, and started again at ${at}.`,
  noQuorum: (from: string, to: string) => `${S} had no quorum from ${from} to ${to}: blocks stayed in force, and nothing could be changed.`,
  nodes: { node_joined: `${S} joined.`, node_drained: `${S} was drained.`, node_undrained: `${S} is back in service.`, node_retired: `${S} was retired.` },
  hostJoined: `${S} joined as an app host.`, hostLeft: `${S} left as an app host.`,
  owner: (from: string, to: string) => (!to ? `${S} no longer belongs to ${from}.` : from ? `${S} went from ${from} to ${to}.` : `${S} now belongs to ${to}.`),
  blocks: (n: number) => `${n} blocks`,
  bulk: (type: string, why: string) => `${S} ${why} ${{
    block_agreed: 'were scheduled', block_started: 'started', block_changed: 'were changed', block_lifted: 'were lifted', block_ended: 'expired',
  }[type] ?? 'were set'}.`,
  added: `${S} was added.`,
  appeared: (node: string) => `${S} appeared on ${node}.`, moved: (from: string, to: string) => `${S} moved from ${from} to ${to}.`,
  lost: (node: string) => `${S} was lost with ${node}.`, gone: `${S} is on no node any more: shelved, powered off or deleted.`, login: (from: string) => `${S} logged in from ${from}.`,
};
