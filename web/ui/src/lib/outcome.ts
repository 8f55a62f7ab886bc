// What the page says after a write. A write only names its blocks and its subject; all statements come from reading the server again.
import { ApiError, get, path } from './api';
import { language, t } from './i18n.svelte';
import { effectOf, wordsFor } from './restriction';
import { nameOf, visible } from './text';
import { withWeekday } from './time';
import type { Block, Receipts, Restriction, Target } from './types';

/** What a write was about. */
export interface Written {
  /** The blocks that it has changed, as its answer has them. */
  blocks: Block[];
  /** Whom it was for, if that is not the target of its only block. */
  subject?: Pick<Block, 'target' | 'vm_name'> | undefined;
  /** Other blocks that its answer names as still applying. The API has no verdict on a network. */
  remaining?: string[] | undefined;
}

export const isOver = (b: Block): boolean => b.state === 'lifted' || b.state === 'ended';

/** Reads the verdict on a VM, an account or a single address. It is null for other targets, and if the server has none for this user. */
export async function readVerdict({ vm, account, prefix }: Target, signal: AbortSignal): Promise<Restriction | null> {
  const address = prefix?.includes('/') ? undefined : prefix;
  if (!vm && !account && !address) return null;
  try {
    return await get<Restriction>('/v1/restriction', { vm, account, address }, { signal });
  } catch (e) {
    if (e instanceof ApiError && [403, 404, 422].includes(e.status)) return null;
    throw e;
  }
}

export const readBlock = (id: string, signal: AbortSignal) => get<Block>(path('blocks', id), undefined, { signal });

/** Kernels apply changes in order, so one that has the last of some blocks has them all. */
export const lastOf = (blocks: Block[]): Block | undefined =>
  blocks.reduce<Block | undefined>((last, b) => (last && last.index > b.index ? last : b), undefined);

/** The nodes whose kernels may lack a change. One that is only known to have had it before it went down does not count. */
export const lateNodes = (r: Receipts): string[] => r.unconfirmed.filter((u) => u.lacks || u.why).map((u) => u.node);

/** Says what a block does now, for targets on which the server has no verdict. */
export function blockText(b: Block): string {
  const x = t().outcome;
  const words = wordsFor(b);
  const name = visible(nameOf(b), 60);
  const time = (at = '') => withWeekday(at, language.lang);
  if (isOver(b)) return b.since ? words.over(name) : words.cancelled(name);
  if (b.state === 'pending') return (b.paused ? words.paused : words.scheduled)(name, time(b.starts_at));
  const sentences = [x.active(name, effectOf(b))];
  // A list also has exceptions for addresses that it may get later.
  if (b.exceptions?.length && !b.target.list) sentences.push(x.exceptions(b.exceptions.length));
  if (b.ends_at) sentences.push(words.ends.time(time(b.ends_at)));
  return sentences.join(' ');
}

/** Counts several blocks by their states. */
export function countsText(blocks: Block[]): string {
  const x = t().outcome.counts;
  const counts = {
    active: blocks.filter((b) => b.state === 'active').length,
    pending: blocks.filter((b) => b.state === 'pending').length,
    over: blocks.filter(isOver).length,
  };
  return (['active', 'pending', 'over'] as const).flatMap((state) => (counts[state] ? x[state](counts[state]) : [])).join(' ');
}
