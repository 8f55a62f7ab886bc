import { ApiError, get, path } from './api';
import type { Account, Block, Page, QuotaList, VM } from './types';

/** How many blocks on an account's VMs and addresses are read. Each takes a request. */
const maxOthers = 20;

/** Takes "not found" for an answer. */
function orNull(e: unknown): null {
  if (e instanceof ApiError && e.status === 404) return null;
  throw e;
}

/** Reads what the page of an account shows. blocks has the active and planned ones on the account, its VMs and their addresses. */
export async function readAccount(id: string, signal: AbortSignal) {
  const own = (state: string) => get<Page<Block>>('/v1/blocks', { account: id, state, limit: 200 }, { signal });
  const [account, vms, active, pending, quotas] = await Promise.all([
    get<Account>(path('accounts', id), undefined, { signal }).catch(orNull),
    get<Page<VM>>('/v1/vms', { owner: id, limit: 200 }, { signal }),
    own('active'),
    own('pending'),
    get<QuotaList>('/v1/quotas', { account: id }, { signal }),
  ]);
  const blocks = [...active.items, ...pending.items];
  const restrictions = [account?.restriction, ...vms.items.map((v) => v.restriction)];
  const ids = new Set(restrictions.flatMap((r) => [...(r?.by ?? []), ...(r?.planned ?? [])]).map((b) => b.block));
  for (const b of blocks) ids.delete(b.id);
  const others = await Promise.all([...ids].slice(0, maxOthers).map((b) => get<Block>(path('blocks', b), undefined, { signal }).catch(orNull)));
  const open = others.filter((b): b is Block => b?.state === 'active' || b?.state === 'pending');
  return { account, vms, quotas: quotas.items, blocks: [...blocks, ...open] };
}
