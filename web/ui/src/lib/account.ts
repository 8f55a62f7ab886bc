import { ApiError, get, path } from './api';
import type { Account, Block, Page, QuotaList, TrafficQuota, VM } from './types';

/** How many blocks on an account's VMs and addresses are read. Each takes a request. */
const maxOthers = 20;

/** How many quotas are read one by one. Each request asks all nodes. */
const maxWhole = 3;

/** Reads the quotas of an account and its VMs. Only a quota that is read by itself has all reasons why its sum may be too low. */
async function readQuotas(account: string, signal: AbortSignal): Promise<TrafficQuota[]> {
  const list = await get<QuotaList>('/v1/quotas', { account }, { signal });
  const incomplete = list.silent.map((s) => `${s.node}: ${s.why}`);
  const listed = list.items.map((q) => ({ ...q, period: { ...q.period, incomplete } }));
  const whole = async (q: TrafficQuota) => (await get<TrafficQuota>(path('quotas', q.id), undefined, { signal }).catch(orNull)) ?? q;
  return Promise.all(listed.map((q, i) => (i < maxWhole ? whole(q) : q)));
}

/** Takes "not found" for an answer. */
export function orNull(e: unknown): null {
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
    readQuotas(id, signal),
  ]);
  const blocks = [...active.items, ...pending.items];
  const restrictions = [account?.restriction, ...vms.items.map((v) => v.restriction)];
  const ids = new Set(restrictions.flatMap((r) => [...(r?.by ?? []), ...(r?.planned ?? [])]).map((b) => b.block));
  for (const b of blocks) ids.delete(b.id);
  const others = await Promise.all([...ids].slice(0, maxOthers).map((b) => get<Block>(path('blocks', b), undefined, { signal }).catch(orNull)));
  const open = others.filter((b): b is Block => b?.state === 'active' || b?.state === 'pending');
  return { account, vms, quotas, blocks: [...blocks, ...open] };
}
