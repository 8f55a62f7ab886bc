import type { Status } from './types';

/** Whether a search is for an address, a part of one, or a block's id. Lists that leave out bans include them for such a search. */
export const findsBans = (search: string): boolean => /^(b\d+|\d+\.[\d./]*|[\da-f]*:[\da-f.:/]*)$/i.test(search.trim());

/** Reports whether a text looks like a whole address or prefix. Activity takes anything else for a name. */
export const isAddress = (search: string): boolean => /^(\d+(\.\d+){3}|[\da-f]*:[\da-f]*:[\da-f.:]*)(\/\d+)?$/i.test(search.trim());

/** Counts either the bans or the other blocks, by their state. */
export function countBlocks(status: Status | null, bans: boolean): { active: number; pending: number } {
  const { active_blocks = 0, pending_blocks = 0, active_bans = 0, pending_bans = 0 } = status?.counts ?? {};
  if (bans) return { active: active_bans, pending: pending_bans };
  return { active: active_blocks - active_bans, pending: pending_blocks - pending_bans };
}
