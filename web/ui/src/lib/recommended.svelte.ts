// The recommended policies are the page's only source for how to respond to an attack.
import { get } from './api';
import { ratesOf, type BlockForm } from './blockForm';
import { portText } from './text';
import type { NamedPolicy, Policies, StepRequest } from './types';

let recommended = $state.raw<NamedPolicy[]>([]);

/** Reads the recommended policies. They are part of the agent's program, so once is enough. */
export async function readRecommended(): Promise<void> {
  if (!recommended.length) recommended = (await get<Policies>('/v1/policies')).recommended ?? [];
}

/** Returns the recommended steps for a kind of incident; none if no policy is about it, or before they are read. */
export function stepsFor(kind: string): StepRequest[] {
  return recommended.find((p) => p.on?.includes(kind))?.steps ?? [];
}

/** Returns the values of the block dialog for the first recommended step, or null. The later steps need a policy. */
export function firstBlock(kind: string): Partial<BlockForm> | null {
  const [step] = stepsFor(kind);
  if (!step) return null;
  const block = { kind: step.kind as BlockForm['kind'], ...(step.rate ? { rate: step.rate } : {}) };
  const ports = (step.ports ?? []).map((p) => (typeof p === 'string' ? p : portText(p))).join(', ');
  return { kind: block.kind, direction: step.direction ?? 'both', ports, ...ratesOf(block) };
}

/** Returns the mildest block for the kinds of incidents that no recommended policy is about. None of them is an attack. */
export function blockWithoutPolicy(kind: string): Partial<BlockForm> {
  if (kind === 'guessing') return { kind: 'ports', direction: 'out', ports: 'tcp/22, tcp/3389' };
  return kind.startsWith('traffic_') ? { kind: 'limit', direction: 'both', rate: '10', rateUnit: 'mbit' } : {};
}
