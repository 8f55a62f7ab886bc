import { ApiError, get, path, send } from '../../lib/api';

/** The usual block on a list: it drops what the addresses send. An exemption from bans only covers lists with this reason. */
export const listBlock = { direction: 'out', reason: 'attack' } as const;

/** Most feeds exceed the limit of addresses, so the block needs force. That is safe only if the feed can't contain our own VMs. */
export const blockFeed = (list: string, newOnly: boolean, key: string) =>
  send('POST', '/v1/blocks', { target: { list }, ...listBlock, new_only: newOnly, force: true }, { key });

export async function listExists(name: string): Promise<boolean> {
  try {
    await get(path('lists', name));
    return true;
  } catch (e) {
    if (e instanceof ApiError && e.status === 404) return false;
    throw e;
  }
}
