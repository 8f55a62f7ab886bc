// What the buttons of an incident do.
import { ApiError, get, path } from './api';
import { attacks, kindName, quotas, whom, type Incident } from './incidents';
import { blockWithoutPolicy, firstBlock, readRecommended } from './recommended.svelte';
import type { PolicyResponse } from './types';
import { ui } from './ui.svelte';

type Subject = Pick<Incident, 'id' | 'kind' | 'vm' | 'name' | 'owner' | 'network'>;

/** Returns what a response says about its incident. */
export function subjectOf(a: PolicyResponse): Subject {
  return { id: a.incident, kind: a.kind as Incident['kind'], vm: a.vm, name: a.name, owner: a.account ?? '' };
}

/** Opens the block dialog for an incident, with the first recommended step. */
export async function block(i: Subject): Promise<void> {
  const reason = quotas.includes(i.kind) ? 'manual' : attacks.includes(i.kind) ? 'attack' : 'abuse';
  const kind = i.kind.replace('report_', '');
  try {
    await readRecommended();
    const first = firstBlock(kind) ?? blockWithoutPolicy(kind);
    ui.response = null;
    ui.openBlock(whom(i).target, whom(i).name, { reason, note: kindName(i.kind), end: '1d', ...first });
  } catch (e) {
    ui.fail(e);
  }
}

/** Shows the steps that the fleet suggests for an incident. If no policy can respond, it opens the block dialog. */
export async function mitigate(i: Subject): Promise<void> {
  try {
    ui.response = await get<PolicyResponse>(path('answers', i.id, 'suggestion'));
    ui.block = null;
  } catch (e) {
    if (e instanceof ApiError && e.code === 'not_found' && i.kind !== 'spread_in') await block(i);
    else ui.fail(e);
  }
}
