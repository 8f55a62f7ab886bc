// Translations use these functions, so this file must not import texts.
import type { Target } from './types';

/** The name or id of a target, and which kind it is. */
export function targetOf(t: Target): { kind: 'vm' | 'prefix' | 'account' | 'list'; id: string } {
  if (t.all_vms) return { kind: 'vm', id: '*' };
  if (t.vm) return { kind: 'vm', id: t.vm };
  if (t.account) return { kind: 'account', id: t.account };
  if (t.to_vm) return { kind: 'vm', id: t.to_vm };
  if (t.to_account) return { kind: 'account', id: t.to_account };
  if (t.list) return { kind: 'list', id: t.list };
  return { kind: 'prefix', id: t.prefix ?? '' };
}

/** Whether a target is the traffic to a VM or an account. Only filters have such a target. */
export const isIncoming = (t: Target): boolean => !!(t.to_vm ?? t.to_account);

/** A single address without its /32 or /128. */
export function short(prefix: string): string {
  return prefix.replace(/^([0-9.]+)\/32$/, '$1').replace(/^([0-9a-f:]+)\/128$/i, '$1');
}
