// Sentences about what restricts a VM or an account. All are made from the details of GET /v1/restriction.
import { language, t } from './i18n.svelte';
import { clauseOf, reasonOf, wordsFor } from './restriction';
import { visible } from './text';
import { toTheMinute, withWeekday } from './time';
import type { Cause, RestrictionDetails } from './types';

/** Describes the effect of a block. Among several VMs, the addresses of a blocked VM say no more than its name. */
export function causeClause(c: Cause, d: RestrictionDetails): string {
  return clauseOf(c.target.vm && d.vms > 1 ? { ...c.effect, addresses: [], more_addresses: 0 } : c.effect);
}

const restricting = (causes: Cause[]) => causes.filter((c) => !c.effect.protects);

/** Whether a planned block only waits for the end of an exemption. */
const isWaived = (c: Pick<Cause, 'returns' | 'paused'>) => c.returns || c.paused;

/** Whether the subject counts as online although blocks apply: they protect it, or are the hoster's defaults for all VMs. */
function isUnrestricted(d: RestrictionDetails): boolean {
  return d.state === 'restricted' && !d.more && d.active.length > 0 && restricting(d.active).every((c) => c.source === 'all_vms');
}

/** Returns the colour class of a headline. hidden is true if there are blocks that the user may not read. */
export function lookOf(d: RestrictionDetails, hidden: boolean): string {
  const unblocked = d.running ? 'online' : 'stopped';
  const state = isUnrestricted(d) && !hidden ? unblocked : d.state;
  if (state === 'online' && restricting(d.planned).some((c) => c.source !== 'all_vms' || !c.returns)) return 'warn';
  if (state === 'online') return d.unseen === d.vms ? '' : 'ok';
  return { stopped: '', restricted: 'warn', cut_off: 'blocked', uncertain: 'warn', not_enforced: 'warn' }[state];
}

/** The server counts a VM that was added by hand as running, but no node has seen it online. */
function onlineText(d: RestrictionDetails, subject: string): string {
  const x = t().verdict;
  if (!d.vms) return subject === 'address' ? x.notBlocked : x.noVMs;
  if (d.unseen === d.vms) return x.unseen(d.vms);
  const online = d.running - (d.unseen ?? 0);
  return online < d.vms ? x.someOnline(online, d.vms) : x.online;
}

function clausesOf(causes: Cause[], d: RestrictionDetails): string {
  const x = t().verdict;
  const clauses = [...new Set(causes.map((c) => causeClause(c, d)))].map((clause) => {
    const counts = causes.filter((c) => causeClause(c, d) === clause).map((c) => c.vms);
    if (Math.max(...counts) >= d.vms) return clause;
    // Two blocks may apply to the same VMs, so their numbers can't be added.
    return counts.length > 1 ? x.onSeveral(clause) : x.onSome(clause, counts[0]!, d.vms);
  });
  return clauses.join('; ');
}

/** Says whether the VMs run and what stops their packets now. */
export function headlineOf(d: RestrictionDetails, subject: 'vm' | 'goneVM' | 'account' | 'address', hidden = false): string {
  const x = t().verdict;
  if (d.state === 'uncertain' || d.state === 'not_enforced') return x[d.state];
  const off = d.vms > 0 && !d.running ? x.off[subject === 'address' ? 'vm' : subject] : '';
  const say = (sentence: (clauses: string) => string, causes: Cause[]) => (causes.length ? sentence(clausesOf(causes, d)) : '');
  const online = onlineText(d, subject);
  const unrestricted = isUnrestricted(d) && !hidden;
  const limits = restricting(d.active);
  const protection = say(x.protected, d.active.filter((c) => c.effect.protects));
  const sentences = {
    online: [online],
    stopped: [off || x.noVMs],
    cut_off: [x.cutOff, off],
    restricted: unrestricted ? [off || online, protection, say(x.defaults, limits)]
      : [x.restricted(clausesOf(limits, d)), protection, off],
  }[d.state];
  const planned = restricting(d.planned);
  if (planned.some((c) => isWaived(c) && c.reason === 'unpaid')) sentences.push(x.timeToPay);
  if (!planned.every(isWaived)) sentences.push(d.active.length && !unrestricted ? x.anotherPlanned : x.isPlanned);
  if (d.planned.length && !planned.length) sentences.push(x.protectionPlanned);
  return sentences.filter(Boolean).join(' ');
}

/** Says why a block applies, and since when. */
export function causeText(c: Omit<Cause, 'block' | 'target' | 'what' | 'vms' | 'ends'>, planned: boolean): string {
  const x = t().verdict;
  const words = wordsFor(c.effect);
  if (planned && isWaived(c) && !c.effect.protects) return x.waived(c.reason === 'unpaid', withWeekday(c.since, language.lang), clauseOf(c.effect));
  if (planned) return words.planned(reasonOf(c.reason), withWeekday(c.since, language.lang), clauseOf(c.effect));
  const since = toTheMinute(c.since, language.lang);
  if (c.source === 'all_vms') return x.forAll;
  if (c.source === 'quota') return x.byQuota(since);
  const incident = t().incidents.kinds[c.incident_kind ?? ''];
  return c.policy && incident ? words.byPolicy(visible(c.policy, 40), incident, since) : words.since(reasonOf(c.reason), since);
}

/** Says what ends a block. */
export function endText(c: Cause): string {
  if (c.source === 'all_vms' && c.ends === 'person') return '';
  return wordsFor(c.effect).ends[c.ends](c.ends_at ? toTheMinute(c.ends_at, language.lang) : '', t().incidents.kinds[c.incident_kind ?? ''] ?? '');
}
