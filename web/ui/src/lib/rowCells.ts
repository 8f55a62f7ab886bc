// The words that tables show for their rows, for searches. Times and counters are left out, because they change while the user reads.
import { accountTitle } from './accountNames.svelte';
import { alarm } from './alarm.svelte';
import { t } from './i18n.svelte';
import { amountOf, checkText, kindName, whom, type Incident } from './incidents';
import { directionOf, does, isAutomatic, stopped, typeOf, wordsFor } from './restriction';
import { fleet } from './state.svelte';
import { isIncoming } from './target';
import { labelled, short, targetOf, vmTitle, waitsFor } from './text';
import type { Account, Block, Node, Restriction, Target, VM } from './types';
import { who } from './who';
import type { Cells } from './words';

/** As TargetName shows it. */
export function targetCells(target: Target, name?: string, label?: string): Cells {
  const { kind, id } = targetOf(target);
  const title = kind === 'account' ? accountTitle(id, label) : labelled(name || short(id), label);
  return [isIncoming(target) && t().filters.trafficTo, target.all_vms ? t().allVMs.name : title];
}

/** As Restriction shows it, in brief or in full. */
function restrictionCells(of: Restriction | undefined): Cells {
  if (!of) return [];
  const { restriction: texts, protection } = t();
  const level = of.only_protects ? protection.active : texts[of.level];
  if (of.not_lifted) return [texts.notLifted];
  if (of.level === 'none' && of.verdict === 'uncertain') return [texts.uncertain];
  if (of.verdict === 'not_enforced') return [of.only_protects ? texts.notYet : texts.wouldBe(level)];
  if (of.verdict === 'planned') return [of.planned?.every((b) => b.protects) ? protection.planned : texts.planned];
  if (of.level === 'none') return [texts.none];
  if (of.kept_out_by?.length && !of.by?.length) return [of.not_in_force && texts.notYet, protection.keptOut];
  return [of.not_in_force && texts.notYet, `${level}:`, of.level === 'partial' && stopped(of).join(', ')];
}

export const vmCells = (vm: VM): Cells => [
  vmTitle(vm),
  vm.id,
  ...(alarm.byVM.get(vm.id) ?? []).map((i) => kindName(i.kind)),
  ...vm.addresses.map(short),
  t().vmStates[vm.state],
  vm.node,
  vm.destination && `→ ${vm.destination}`,
  vm.owner && accountTitle(vm.owner, vm.owner_label),
  ...restrictionCells(vm.restriction),
];

export const accountCells = (a: Account): Cells => [labelled(a.id, a.name ?? a.label), ...restrictionCells(a.restriction), a.note];

/** renewed: a response keeps moving the block's end. */
export function blockCells(b: Block, renewed: boolean): Cells {
  const x = t();
  const waits = waitsFor(b).map((id) => fleet.nodeName(id));
  return [
    ...targetCells(b.target, b.vm_name, b.target_label),
    b.target_gone && x.blocks.gone,
    b.id,
    b.paused ? `${x.unblock.pausedState} ${x.unblock.returns}` : b.state === 'lifted' ? wordsFor(b).lifted : x.states[b.state],
    b.state === 'active' && b.confirm_by && x.blocks.unconfirmed,
    !!b.exceptions?.length && `${x.unblock.exceptions}: ${b.exceptions.length}`,
    !isAutomatic(b) && b.note,
    waits.length > 0 && `${b.state === 'active' ? x.flight.notBlocked : x.flight.notLifted}: ${waits.join(', ')}`,
    x.reasons[b.reason] ?? b.reason,
    who(b.actor),
    typeOf(b),
    does(b),
    b.direction !== 'both' && !b.protects && directionOf(b),
    renewed && x.due.whileOpen,
  ];
}

export const incidentCells = (i: Incident): Cells => [
  i.id,
  kindName(i.kind),
  i.expected && t().incidents.expected,
  whom(i).name,
  i.vm,
  i.owner && accountTitle(i.owner),
  ...(i.restriction?.verdict === 'online' ? [] : restrictionCells(i.restriction)),
  i.node,
  i.case ? checkText(i) : amountOf(i.kind, i.peak),
  i.ended ? t().incidents.over : t().incidents.goesOn,
];

/** As UpToDate shows it. */
function enforcementOf(n: Node): string {
  const { map } = t();
  if (n.enforced_index === 0) return map.unknown;
  if (!n.healthy) return map.lastHeard('');
  return fleet.late(n) === 0 ? map.inForce : map.late(fleet.late(n));
}

export const nodeCells = (n: Node): Cells => [
  n.id,
  n.name,
  n.id === fleet.status?.node && t().nodes.here,
  n.problem,
  n.role,
  t().roles[n.role],
  n.state,
  t().nodeStates[n.state || 'active'],
  n.zone,
  enforcementOf(n),
  n.version,
  ...n.addresses,
];
