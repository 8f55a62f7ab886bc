// The names of the accounts that the page shows. Events never have them, and a fleet has too many to load all, so they are read on demand.
import { SvelteMap } from 'svelte/reactivity';
import { get } from './api';
import { labelled } from './text';

const maxQueryBytes = 3000;
/** After this time a name is read again when it is shown: a request may have failed, and the role billing gets no events about names. */
const maxAgeMs = 60_000;

/** The revision grows with each event about an account's contact data. */
export const profiles = $state({ revision: 0 });

const names = new SvelteMap<string, string>();
/** Not reactive, because rendering writes to it. */
const requested = Object.create(null) as Record<string, { revision: number; at: number; queued: boolean } | undefined>;
const queue: string[] = [];
let loading = false;

function nextBatch(): string[] {
  let [count, bytes] = [0, 0];
  while (count < queue.length && bytes < maxQueryBytes) bytes += encodeURIComponent(queue[count++] + '\n').length;
  return queue.splice(0, count);
}

async function load(): Promise<void> {
  while (queue.length) {
    const ids = nextBatch();
    for (const id of ids) requested[id]!.queued = false;
    const found = await get<{ names: Record<string, unknown> }>('/v1/account-names', { ids: ids.join('\n') }).catch(() => null);
    if (!found) continue; // the ids alone will do
    for (const id of ids) {
      const name = found.names[id];
      if (typeof name === 'string') names.set(id, name);
      else names.delete(id);
    }
  }
  loading = false;
}

/** Returns an account's name, or '' while it is unknown. It is reactive. */
export function accountName(id: string): string {
  const [last, revision, at] = [requested[id], profiles.revision, Date.now()];
  if (id && (!last || last.revision !== revision || at - last.at > maxAgeMs)) {
    if (!last?.queued) queue.push(id);
    requested[id] = { revision, at, queued: true };
    if (!loading) setTimeout(() => void load(), 50); // one request for all rows of a table
    loading = true;
  }
  return names.get(id) ?? '';
}

/** Returns an account's id with its name, or else with its platform's label. Customers choose both, so neither replaces the id. */
export const accountTitle = (id: string, label?: string): string => labelled(id, accountName(id) || label);
