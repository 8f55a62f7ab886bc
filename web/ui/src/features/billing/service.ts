import { accountTitle } from '../../lib/accountNames.svelte';
import type { BillingService } from '../../lib/types';
import { who } from '../../lib/who';
import type { Cells } from '../../lib/words';
import { ownerTexts } from '../owners/texts';
import { billingTexts } from './texts';

/** The matches that staff must resolve, unless the service has ended. */
export const conflictMatches = ['uncertain', 'shared', 'none'];

export const isConflict = (s: BillingService) => s.state !== 'ended' && conflictMatches.includes(s.match);

/** A service's id is unique only within its billing system. */
export const serviceKey = (s: Pick<BillingService, 'actor' | 'id'>) => `${s.actor} ${s.id}`;

/** Returns the name of a service's VM. */
export const vmOf = (s: BillingService): string => s.vm_name || s.name || s.vm || '';

/** Returns what billing calls the VM, if that is not its name. */
export const otherName = (s: BillingService): string => (s.name && s.name !== vmOf(s) ? s.name : '');

export const serviceCells = (s: BillingService): Cells => [
  s.id,
  who(s.actor),
  s.client && accountTitle(s.client),
  ownerTexts().states[s.state],
  vmOf(s),
  otherName(s),
  billingTexts().matches[s.match],
];
