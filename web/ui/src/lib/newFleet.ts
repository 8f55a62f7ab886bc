import type { Node } from './types';

const week = 7 * 24 * 3_600_000;

/** Reports whether all nodes, also retired ones, have joined in the last week. */
export const isNewFleet = (nodes: Pick<Node, 'joined_at'>[]): boolean =>
  nodes.every((n) => Date.now() - Date.parse(n.joined_at ?? '') < week);
