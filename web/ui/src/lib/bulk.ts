import { newKey, send } from './api';
import type { BlockRequest, BulkResult, Preview } from './types';

export type BulkOp = { add: BlockRequest } | { lift: { id: string; note?: string } };

export interface BulkOptions {
  /** Change nothing, and return what would happen. */
  dryRun?: boolean;
  /** Idempotency key: requests with the same key take effect only once. */
  key?: string;
  signal?: AbortSignal;
}

/** Sends many changes in one request. Returns a result for each, in the same order. */
export async function bulk(ops: BulkOp[], o: BulkOptions = {}): Promise<BulkResult[]> {
  const body = ops.map((op) => JSON.stringify(op)).join('\n');
  const answer = await send<string>('POST', '/v1/blocks/bulk', body, {
    contentType: 'application/jsonl', timeoutMs: 120_000, query: { dry_run: o.dryRun || undefined }, ...(o.dryRun ? {} : { key: o.key ?? newKey() }), ...(o.signal ? { signal: o.signal } : {}),
  });
  return answer.split('\n').filter(Boolean).map((line) => JSON.parse(line) as BulkResult);
}

/** Returns the id of a permanent block that already stops all that a request would stop, if there is one. */
export async function coveringBlock(request: object): Promise<string | undefined> {
  return (await send<Preview>('POST', '/v1/blocks', request, { query: { dry_run: true } })).would.block?.covered_by?.[0];
}
