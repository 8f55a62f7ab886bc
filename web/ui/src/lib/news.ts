import type { FleetEvent } from './types';

/** Kinds of records that features keep for themselves. Their changes follow from other events, and their ids mean nothing to people. */
const bookkeeping = new Set([
  'link', 'home', 'home_offer', 'network', 'admin_address', 'notify-progress', 'notify-problems', 'app_place', 'app_host_key', 'app_release', 'app_version', 'app_usage', 'sync', 'sync-lines',
]);

/** Removes events about bookkeeping, and about records that have changed again since. An incident, for example, changes every few seconds. */
export function newest(events: FleetEvent[]): FleetEvent[] {
  const seen = new Set<string>();
  return events.filter((e) => {
    if (!e.object) return true;
    if (bookkeeping.has(e.object.kind)) return false;
    const of = `${e.object.kind}/${e.object.id}`;
    return !seen.has(of) && seen.add(of);
  });
}
