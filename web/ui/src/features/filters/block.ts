import { get, path, send } from '../../lib/api';
import { coveringBlock } from '../../lib/bulk';
import { sentence, warningOf } from '../../lib/said';
import { fleet } from '../../lib/state.svelte';
import type { Block, Target } from '../../lib/types';
import { ui } from '../../lib/ui.svelte';
import { offerUnblock } from '../../lib/undo';
import { adviceText } from './texts';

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
  sayWarnings(block);
}

/** Replaces the senders and the ports of a filter, unless somebody has changed it since it was read. */
export async function editFilter({ id, revision }: Block, patch: object, key: string): Promise<void> {
  const block = await send<Block>('PATCH', path('blocks', id), patch, { contentType: 'application/merge-patch+json', revision, key });
  fleet.rev.blocks++;
  ui.showOutcome({ blocks: [block] });
  sayWarnings(block);
}

function sayWarnings(block: Block) {
  const warns = block.warning && !block.warning.startsWith('only IPv4 addresses'); // that is usual, and the form has said it
  const texts = [...(warns ? [sentence(warningOf(block))] : []), ...(block.advice ?? []).map(adviceText)];
  if (texts.length) ui.say(texts.join(' '), 'bad');
}

/** Keeps the addresses of a list away from a target, unless a filter does that already. */
export async function keepListOut(target: Target, list: string, newOnly: boolean, key: string): Promise<void> {
  const request = { target, from: { list }, new_only: newOnly, reason: 'attack' };
  const existing = await coveringBlock(request);
  if (existing) ui.showOutcome({ blocks: [await get<Block>(path('blocks', existing))] });
  else await addFilter(request, key);
}
