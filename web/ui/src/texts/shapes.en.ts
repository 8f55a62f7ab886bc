// The texts that depend on the shape of a block. Gates and filters protect a customer, so their texts never say "blocked".
import type { Cause } from '../lib/types';

const capital = (word: string) => word.charAt(0).toUpperCase() + word.slice(1);

const about = (noun: string, of: string) => ({
  name: capital(noun),
  add: `Add ${noun}`,
  added: `${capital(noun)} created`,
  edit: `Edit ${noun}`,
  lift: 'Remove',
  liftTitle: `Remove ${noun}`,
  liftAt: 'Remove at',
  liftNote: 'Removal note',
  liftAsk: (why: string) => `Only this ${noun} ends, which was set ${why}. Other blocks stay.`,
  lifting: 'Removal',
  lifted: 'removed',
  cancel: `Cancel ${noun}`,
  cancelAsk: `The scheduled ${noun} will not start.`,
  again: 'Add again',
  resume: 'Resume now',
  noEnd: 'until removed',
  notYet: `does NOT have the ${noun} yet:`,
  mayStay: `The ${noun} may still be in force`,
  returns: (who: string) => `The ${noun} will return in the next incident (${who}).`,
  outlasted: (why: string, end: string) => `Another block, set ${why}, keeps this traffic out ${end ? `until ${end}` : 'with no end'}:`,
  willEnd: (at: string) => `The ${noun} stays until ${at}, and then ends by itself.`,
  willPause: (at: string) => `The ${noun} does not apply until ${at}. Then it returns by itself.`,
  outlived: (at: string) => `The ${noun} is removed, since it would have ended before ${at}.`,
  scheduled: (name: string, at: string) => `A ${noun} ${of} ${name} is scheduled from ${at}.`,
  lasts: (name: string, at: string) => `A ${noun} ${of} ${name} lasts until ${at}.`,
  paused: (name: string, at: string) => `The ${noun} ${of} ${name} is paused, and returns on ${at}.`,
  over: (name: string) => `This ${noun} no longer protects ${name}.`,
  cancelled: (name: string) => `The scheduled ${noun} ${of} ${name} is cancelled.`,
  since: (why: string, at: string) => `The ${noun} was set ${why}, and has been in force since ${at}.`,
  byPolicy: (policy: string, incident: string, at: string) => `The policy “${policy}” set the ${noun} at ${at} because of “${incident}”.`,
  planned: (why: string, at: string, what: string) => `From ${at}, ${what} ${why}.`,
  ends: {
    time: (at) => `The ${noun} stays until ${at}.`,
    period: (at) => `The ${noun} stays until ${at}, or until traffic is added.`,
    incident: (_, kind = '') => `The ${noun} stays as long as the incident${kind && ` “${kind}”`} is open.`,
    person: () => `The ${noun} stays until somebody ends it.`,
  } as Record<Cause['ends'], (at: string, kind?: string) => string>,
  stillOn: `Its ${noun} is still on.`,
  hasEnded: `Its ${noun} has ended.`,
  wasSet: (why: string, what: string) => `A ${noun} was set ${why}${what && `: ${what}`}`,
  wasLifted: (why: string) => `The ${noun} ${why} was lifted`,
  expired: (why: string) => `The ${noun} ${why} expired`,
});

const restriction: ReturnType<typeof about> = {
  ...about('block', 'of'),
  add: 'Block now',
  lift: 'Unblock',
  liftTitle: 'Unblock',
  liftAt: 'Unblock at',
  liftNote: 'Unblock note',
  lifting: 'Unblock',
  lifted: 'unblocked',
  again: 'Block again',
  resume: 'Block again now',
  noEnd: 'until unblocked',
  notYet: 'is NOT restricted yet:',
  mayStay: 'It may still be cut off',
  returns: (who) => `It will be blocked again in the next incident (${who}).`,
  outlasted: (why, end) => `It stays blocked ${why}, ${end ? `until ${end}` : 'with no end'}:`,
  outlived: (at) => `The block is lifted, since it would have ended before ${at}. Billing and policies may block again then.`,
  over: (name) => `${name} is no longer restricted by this block.`,
  since: (why, at) => `It has been blocked ${why} since ${at}.`,
  byPolicy: (policy, incident, at) => `The policy “${policy}” has blocked it since ${at} because of “${incident}”.`,
};

export const wordings = {
  cutOff: { ...restriction, notYet: 'is NOT cut off yet:' },
  restriction,
  gate: about('gate', 'for'),
  filter: about('filter', 'for'),
};

export const filters = {
  trafficTo: 'traffic to',
  list: (name: string) => `list ${name}`,
  from: (senders: string) => `no packets from ${senders}`,
  newFrom: (senders: string) => `no incoming connections from ${senders}`,
  closedFor: (ports: string, senders: string) => `${ports} closed for ${senders}`,
  openFor: (ports: string, senders: string) => `${ports} open only to ${senders}`,
};
