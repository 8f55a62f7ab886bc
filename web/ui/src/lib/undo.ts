import { newKey, path, send } from './api';
import { bulk } from './bulk';
import { t } from './i18n.svelte';
import type { Written } from './outcome';
import { refusal } from './said';
import { fleet } from './state.svelte';
import type { Block, Target } from './types';
import { ui, type Toast } from './ui.svelte';

/** Shows the outcome of new blocks, with a button that lifts them. */
export function offerUnblock(blocks: Block[]): Toast {
  const undo = async () => {
    if (fleet.isSupport) { // this role can't send bulk requests
      const lifts = blocks.map(({ id }) => send<Block>('DELETE', path('blocks', id), undefined, { key: newKey() }));
      ui.showOutcome({ blocks: await Promise.all(lifts) });
      return;
    }
    const results = await bulk(blocks.map(({ id }) => ({ lift: { id } })));
    const lifted = results.flatMap((r) => r.block ?? []);
    const refused = results.flatMap((r) => r.problem ?? []);
    if (lifted.length) ui.showOutcome({ blocks: lifted });
    if (refused[0]) ui.say(t().undo.refused(refused.length, refusal(refused[0])), 'bad');
  };
  return ui.showOutcome({ blocks }, undo);
}

/** Shows the outcome of an unblock, with a button that has the server put the blocks back as they were. */
export function offerBlock(written: Written): Toast {
  const undo = async () => {
    const restored: Block[] = [];
    const errors: unknown[] = [];
    for (const { id, revision } of written.blocks) {
      try {
        restored.push(await send<Block>('POST', path('blocks', id, 'undo'), undefined, { key: newKey(), revision }));
      } catch (e) {
        errors.push(e);
      }
    }
    fleet.rev.blocks++;
    if (restored.length) ui.showOutcome({ ...written, blocks: restored });
    if (errors.length) ui.fail(errors[0]);
  };
  return ui.showOutcome(written, undo);
}

/** Ends the grace period of a block now, or one of its exceptions. */
export async function resume(block: Block, only?: Target): Promise<void> {
  try {
    ui.showOutcome({ blocks: [await send<Block>('POST', path('blocks', block.id, 'resume'), { only }, { key: newKey() })] });
    fleet.rev.blocks++;
  } catch (e) {
    ui.fail(e);
  }
}
