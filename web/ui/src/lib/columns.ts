// The columns of the tables that can be saved as CSV.
import type { Cell } from './csv';
import type { Incident } from './incidents';
import { does } from './restriction';
import { targetOf } from './text';
import type { Account, Block, Due, VM } from './types';

type Columns<T> = Record<string, (row: T) => Cell>;

export const ofVMs: Columns<VM> = {
  id: (v) => v.id,
  name: (v) => v.name,
  account: (v) => v.owner,
  node: (v) => v.node,
  state: (v) => v.state,
  verdict: (v) => v.restriction.verdict,
  addresses: (v) => v.addresses.join(' '),
};

export const ofAccounts: Columns<Account> = {
  account: (a) => a.id,
  verdict: (a) => a.restriction?.verdict,
  vms: (a) => a.vms,
  apps: (a) => a.services?.length ?? 0,
  do_not_block_until: (a) => a.do_not_block_until,
  note: (a) => a.note,
  name: (a) => a.name,
};

export const ofBlocks: Columns<Block> = {
  id: (b) => b.id,
  target: (b) => targetOf(b.target).id,
  name: (b) => b.vm_name,
  state: (b) => b.state,
  reason: (b) => b.reason,
  kind: (b) => b.kind,
  what: does,
  direction: (b) => (b.shape === 'new_only' ? 'new-only' : b.direction),
  starts: (b) => b.since ?? b.starts_at,
  ends: (b) => b.lifted_at ?? b.ends_at,
  by: (b) => b.actor,
  note: (b) => b.note,
  senders: (b) => (b.from ?? b.except_from)?.prefixes?.join(' '),
};

/** A row about the end of an exemption has its subject as the target. */
const blockOf = (d: Due): Block => (d.only ? { ...d.block, target: d.only, vm_name: d.only_name ?? '', target_label: '' } : d.block);

export const ofSchedule: Columns<Due> = {
  at: (d) => d.at,
  event: (d) => d.what,
  ...Object.fromEntries(Object.entries(ofBlocks).map(([name, cell]) => [name, (d: Due) => cell(blockOf(d))])),
};

export const ofIncidents: Columns<Incident> = {
  id: (i) => i.id,
  kind: (i) => i.kind,
  vm: (i) => i.vm,
  name: (i) => i.name,
  account: (i) => i.owner,
  node: (i) => i.node,
  peak: (i) => i.peak,
  began: (i) => i.began,
  ended: (i) => i.ended,
};
