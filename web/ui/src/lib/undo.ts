import { bulk, type BulkOp } from './bulk';
import { t } from './i18n.svelte';
import { refusal } from './said';
import { fleet } from './state.svelte';
import { portText } from './text';
import type { Block, BlockRequest, BulkResult } from './types';
import { ui, type Toast } from './ui.svelte';

/** Returns the request that sets a block again, for its remaining time. */
function again(b: Block): BlockRequest {
  const future = (at: string | undefined) => (at && Date.parse(at) > Date.now() ? at : undefined);
  const [starts, ends, confirm] = [future(b.starts_at), future(b.ends_at), future(b.confirm_by)];
  return {
    target: b.target, kind: b.kind, direction: b.direction, reason: b.reason,
    ...(b.note ? { note: b.note } : {}), ...(b.rate ? { rate: b.rate } : {}), ...(b.ports?.length ? { ports: b.ports.map(portText) } : {}), ...(b.redirect_to ? { redirect_to: b.redirect_to } : {}),
    ...(b.public_only ? { public_only: true } : {}), ...(b.public_note ? { public_note: b.public_note } : {}),
    ...(starts ? { starts_at: starts } : {}), ...(ends ? { ends_at: ends } : {}), ...(confirm ? { confirm_within: `${Math.ceil((Date.parse(confirm) - Date.now()) / 1000)}s` } : {}),
    ...(fleet.sees('admin') ? { force: true } : {}), // a wide block needs force, and this one was allowed a moment ago
  };
}

/** Whether a block would have ended by itself by now. */
const due = (b: Block) => [b.ends_at, b.confirm_by].some((at) => at && Date.parse(at) <= Date.now());

/** Sends the changes that undo an action, and shows a message with the result. */
async function takeBack(ops: BulkOp[], done: (n: number) => string): Promise<void> {
  const results = ops.length ? await bulk(ops) : [];
  const refused = results.flatMap((r: BulkResult) => (r.problem ? [r.problem] : []));
  if (results.length > refused.length) ui.say(done(results.length - refused.length));
  if (refused[0]) ui.say(t().undo.refused(refused.length, refusal(refused[0])), 'bad');
}

/** Shows a message about new blocks, with a button that lifts them. */
export function offerUnblock(blocks: Block[], text: string): Toast {
  return ui.say(text, 'ok', () => takeBack(blocks.map((b) => ({ lift: { id: b.id } })), t().undo.unblocked));
}

/** Shows a message about lifted blocks, with a button that sets them again. */
export function offerBlock(blocks: Block[], text: string): Toast {
  return ui.say(text, 'ok', () => takeBack(blocks.filter((b) => !due(b)).map((b) => ({ add: again(b) })), t().undo.blocked));
}
