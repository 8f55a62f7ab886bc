import { t } from './i18n.svelte';
import type { TypedTime } from './typedTime.svelte';
import type { BlockRequest, Direction, Kind, Target } from './types';

/** The fields of the block dialog. */
export interface BlockForm {
  target: Target | undefined;
  kind: Kind;
  direction: Direction;
  ports: string;
  rate: string;
  rateUnit: 'mbit' | 'kbit' | 'pps';
  gateRate: string;
  redirectTo: string;
  reason: string;
  note: string;
  publicNote: string;
  /** Empty: the reason decides. */
  mailCustomer: '' | 'yes' | 'no';
  /** When it starts, as on the command line: 1h, tomorrow 9:00. Empty: now. */
  start: string;
  /** When it ends, or how long it lasts. Empty: when somebody unblocks. */
  end: string;
  confirmWithin: string;
  force: boolean;
  upstream: boolean;
  publicOnly: boolean;
  newOnly: boolean;
  /** Whether a block on a customer's address ends when the address changes hands. null: the node decides. */
  whileHeld: boolean | null;
}

export const reasons = ['abuse', 'attack', 'unpaid', 'maintenance', 'legal', 'manual'];

export function emptyForm(target: Target | undefined, reason: string): BlockForm {
  return {
    target, kind: 'drop', direction: 'both', ports: '', rate: '10', rateUnit: 'mbit', gateRate: '', redirectTo: '', reason, note: '', publicNote: '',
    start: '', end: '', confirmWithin: '', force: false, upstream: false, publicOnly: false, newOnly: false, mailCustomer: '',
    whileHeld: null,
  };
}

/** Whether routers outside of the fleet can be asked to discard what the block stops. Only an attack gives a reason for it. */
export const canUpstream = (f: BlockForm) =>
  f.reason === 'attack' && (f.kind === 'drop' || f.kind === 'ports') && f.direction !== 'out' && !!(f.target?.vm || f.target?.prefix);

/** Whether the block can spare private traffic. */
export const canSparePrivate = (f: BlockForm) => (f.kind === 'ports' || f.kind === 'limit') && !f.target?.prefix;

/** Whether the block stops only new connections, which only a block on a list can. */
export const isNewOnly = (f: BlockForm) => f.newOnly && !!f.target?.list;

type Times = Pick<BlockRequest, 'starts_at' | 'ends_at' | 'duration'>;

/** When a block starts and ends; null until both times are understood. */
export function timesOf(start: TypedTime, end: TypedTime): Times | null {
  if (start.problem || end.problem) return null;
  const out: Times = {};
  if (start.at) out.starts_at = start.at;
  if (end.duration) out.duration = end.duration;
  else if (end.at) out.ends_at = end.at;
  return out;
}

/** The fields of the form for the rate of a block. */
export function ratesOf({ kind, rate }: Pick<BlockRequest, 'kind' | 'rate'>): Partial<BlockForm> {
  const { packets_per_second: packets, bits_per_second: bits } = rate ?? {};
  if (packets) return kind === 'gate' ? { gateRate: String(packets) } : { rate: String(packets), rateUnit: 'pps' };
  if (!bits) return {};
  return bits % 1e6 ? { rate: String(bits / 1e3), rateUnit: 'kbit' } : { rate: String(bits / 1e6), rateUnit: 'mbit' };
}

/** Returns the request for the form; null while a field is missing or invalid. */
export function requestOf(f: BlockForm, times: Times | null): BlockRequest | null {
  if (!f.target || !f.reason || !times) return null;
  const r: BlockRequest = { target: f.target, kind: f.kind, direction: f.direction, reason: f.reason, ...times };
  if (f.note.trim()) r.note = f.note.trim();
  if (f.publicNote.trim()) r.public_note = f.publicNote.trim();
  if (f.kind === 'ports') {
    r.ports = f.ports.split(/[\s,]+/).filter(Boolean);
    if (!r.ports.length) return null;
  }
  if (f.kind === 'limit') {
    const n = Number(f.rate);
    if (!(n > 0)) return null;
    r.rate = f.rateUnit === 'pps' ? { packets_per_second: Math.round(n) } : { bits_per_second: Math.round(n * (f.rateUnit === 'mbit' ? 1e6 : 1e3)) };
  }
  if (f.kind === 'gate') {
    r.direction = 'both';
    if (Number(f.gateRate) > 0) r.rate = { packets_per_second: Math.round(Number(f.gateRate)) };
  }
  if (f.kind === 'redirect' && f.redirectTo.trim()) r.redirect_to = f.redirectTo.trim();
  if (f.confirmWithin) r.confirm_within = f.confirmWithin;
  if (f.publicOnly && canSparePrivate(f)) r.public_only = true;
  if (isNewOnly(f)) Object.assign(r, { new_only: true, direction: 'out' });
  if (f.whileHeld === false && f.target.prefix) r.while_held = false;
  if (f.mailCustomer) r.mail_customer = f.mailCustomer;
  if (f.force) r.force = true;
  if (f.upstream && canUpstream(f)) r.upstream = true;
  return r;
}

/** Describes the fields below Details in one line. */
export function summaryOf(f: BlockForm): string {
  const x = t().block;
  const units = { mbit: x.bits[2], kbit: x.bits[1], pps: x.pps };
  const what = { ports: f.ports, limit: `${f.rate} ${units[f.rateUnit]}`, gate: f.gateRate && `${f.gateRate} ${x.pps}`, drop: '', reject: '', redirect: '' }[f.kind] ?? '';
  return [
    [t().kinds[f.kind], what].filter(Boolean).join(' '),
    isNewOnly(f) ? t().blocks.newOnly : (f.target?.prefix || f.target?.list ? t().directionsOfAddress : t().directions)[f.direction],
    ...(f.publicOnly && canSparePrivate(f) ? [t().quota.publicOnly] : []),
    t().reasons[f.reason] ?? f.reason,
  ].join(' · ');
}
