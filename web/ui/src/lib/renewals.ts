import { alarm } from './alarm.svelte';
import { get } from './api';
import { Live } from './live.svelte';
import { isRenewed } from './restriction';
import { fleet } from './state.svelte';
import type { Block, PolicyResponse } from './types';

/** Returns a function that says whether a policy keeps moving the end of a block. Call it while a component is initialized. */
export function watchRenewals(): (b: Block) => boolean {
  const anyOpen = () => alarm.open.length > 0;
  const acting = new Live(
    async (signal) => (anyOpen() ? (await get<{ items: PolicyResponse[] }>('/v1/answers', { state: 'acting' }, { signal })).items : []),
    { of: anyOpen, since: () => fleet.rev.objects, gapMs: 2_000 },
  );
  return (b) => isRenewed(b, acting.value ?? []);
}
