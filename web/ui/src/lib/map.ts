// The VMs of the overview, which come from the live state or, in a large fleet, from /v1/overview.
import { alarm } from './alarm.svelte';
import { get } from './api';
import { readAllPages } from './state.svelte';
import { compareNames } from './text';
import type { Due, Overview, Restriction, VM, VMOverview } from './types';

export interface MapVM extends VMOverview {
  /** A block of the VM or its account starts later. */
  planned: boolean;
  destination?: string | undefined;
  restriction?: Restriction;
}

export function toMapVM({ id, name, label = '', node, state, destination, restriction }: VM): MapVM {
  const vm: MapVM = { id, name, label, node, state, destination, restriction, planned: !!restriction.planned?.some((b) => !b.protects) };
  if (restriction.level !== 'none') {
    vm.level = restriction.level;
    vm.only_protects = !!restriction.only_protects;
    vm.unconfirmed = !!restriction.not_in_force;
  }
  return vm;
}

/** Reads the VMs of a fleet that is too large for the live state. The answer has several megabytes. */
export async function readMapVMs(signal: AbortSignal): Promise<MapVM[]> {
  const [{ vms }, due] = await Promise.all([
    get<Overview>('/v1/overview', { vms: true }, { signal, timeoutMs: 30_000 }),
    readAllPages<Due>('/v1/schedule', { ban: false }),
  ]);
  const targets = due
    .filter((d) => d.what === 'start' && !d.block.target.all_vms && !d.block.protects)
    .map((d) => d.only ?? d.block.target);
  const ids = new Set(targets.map((target) => target.vm));
  const accounts = new Set(targets.map((target) => target.account).filter(Boolean));
  return (vms ?? []).map((vm) => Object.assign(vm, { planned: ids.has(vm.id) || accounts.has(vm.owner) }));
}

/** Returns how much of a VM is blocked. One that is only protected counts as not blocked. */
export const levelOf = (vm: VMOverview) => (vm.only_protects ? undefined : vm.level);

/** The most urgent first. A scheduled block comes before an active one, because there is still time to prevent it. */
export const categories = ['incident', 'lost', 'moving', 'pending', 'blocked', 'run', 'off'] as const;
type Category = (typeof categories)[number];

/** Each VM is in one category, so that a node's counts add up. */
function categoryOf(vm: MapVM): Category {
  if (alarm.byVM.has(vm.id)) return 'incident';
  if (vm.state === 'lost') return 'lost';
  if (vm.state === 'migrating') return 'moving';
  if (levelOf(vm)) return 'blocked';
  if (vm.planned) return 'pending';
  return vm.state === 'running' ? 'run' : 'off';
}

/** Returns the CSS classes of a VM's mark. */
export function lookOf(vm: MapVM): string {
  const category = categoryOf(vm);
  if (!levelOf(vm) || category === 'lost') return category;
  return `${category} blocked ${vm.level === 'partial' ? 'partly' : ''}`;
}

export interface NodeSummary {
  counts: Partial<Record<Category, number>>;
  /** The VMs to show by name, including those that are migrating to the node. */
  listed: MapVM[];
}

/** Groups VMs by the id of their node. Unless listAll is set, it lists only those that need attention, the most urgent first. */
export function summarize(vms: MapVM[], listAll: boolean): Map<string, NodeSummary> {
  const nodes = new Map<string, NodeSummary>();
  function summaryOf(node = ''): NodeSummary {
    if (!nodes.has(node)) nodes.set(node, { counts: {}, listed: [] });
    return nodes.get(node)!;
  }
  for (const vm of vms) {
    if (vm.state === 'gone') continue;
    const { counts, listed } = summaryOf(vm.node);
    const category = categoryOf(vm);
    counts[category] = (counts[category] ?? 0) + 1;
    if (listAll || vm.unconfirmed || (category !== 'run' && category !== 'off')) listed.push(vm);
    if (vm.destination && vm.destination !== vm.node) summaryOf(vm.destination).listed.push(vm);
  }
  function rank(vm: MapVM): number {
    const usual = listAll ? 0 : categories.indexOf(categoryOf(vm));
    return vm.unconfirmed ? Math.min(usual, 1) : usual; // only an incident is more urgent than a block that is not in force
  }
  for (const { listed } of nodes.values()) listed.sort((a, b) => rank(a) - rank(b) || compareNames(a.name || a.id, b.name || b.id));
  return nodes;
}
