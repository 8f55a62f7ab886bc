import { send } from '../../lib/api';
import { warningOf } from '../../lib/said';
import { fleet, readAllPages } from '../../lib/state.svelte';
import type { Block, Target } from '../../lib/types';
import { ui } from '../../lib/ui.svelte';
import { offerUnblock } from '../../lib/undo';

/** The field of a request that has its senders. */
export type SendersField = 'from' | 'except_from';

/** Returns the traffic to a VM or an account as a target; undefined for other targets. */
export function trafficTo({ vm, account }: Target): Target | undefined {
  if (vm) return { to_vm: vm };
  return account ? { to_account: account } : undefined;
}

/** Adds a filter, and shows the outcome. */
export async function addFilter(request: object, key: string): Promise<void> {
  const block = await send<Block>('POST', '/v1/blocks', request, { key });
  fleet.rev.blocks++;
  offerUnblock([block]);
  if (block.warning) ui.say(warningOf(block), 'bad');
}

/** Keeps the addresses of a list away from a target, unless a filter does that already. */
export async function keepListOut(target: Target, list: string, newOnly: boolean, key: string): Promise<void> {
  const active = await readAllPages<Block>('/v1/blocks', { ...target, kind: 'drop' });
  const existing = active.find((b) => b.from?.list === list && !!b.new_only === newOnly && !b.ends_at && !b.confirm_by);
  if (existing) ui.showOutcome({ blocks: [existing] });
  else await addFilter({ target, from: { list }, new_only: newOnly, reason: 'attack' }, key);
}
