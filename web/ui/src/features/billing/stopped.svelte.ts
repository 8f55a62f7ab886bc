import { get } from '../../lib/api';
import { Live } from '../../lib/live.svelte';
import { fleet } from '../../lib/state.svelte';
import type { BillingService, StoppedDebtors } from '../../lib/types';
import { serviceKey } from './service';

/** Returns whether the hourly limit has stopped the suspension of one of the services. Such a service keeps its earlier state. */
export function watchStopped(services: () => BillingService[]): (s: BillingService) => boolean {
  const actors = () =>
    services()
      .map((s) => s.actor)
      .filter((actor, i, all) => all.indexOf(actor) === i);
  async function read(signal: AbortSignal) {
    const keysOf = async (actor: string) => {
      const { items } = await get<StoppedDebtors>('/v1/billing/debtors', { actor }, { signal });
      return items.map((debtor) => serviceKey({ actor, id: debtor.service ?? '' }));
    };
    return (await Promise.all(actors().map(keysOf))).flat();
  }
  const live = new Live(read, { of: () => actors().join(), since: () => fleet.rev.objects });
  return (s) => !!live.value?.includes(serviceKey(s));
}
