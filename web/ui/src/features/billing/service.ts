import type { BillingService } from '../../lib/types';

/** The matches that staff must resolve, unless the service has ended. */
export const conflictMatches = ['uncertain', 'shared', 'none'];

export const isConflict = (s: BillingService) => s.state !== 'ended' && conflictMatches.includes(s.match);

/** A service's id is unique only within its billing system. */
export const serviceKey = (s: BillingService) => `${s.actor} ${s.id}`;
