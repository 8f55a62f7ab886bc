import { get, path } from './api';
import { si } from './text';
import type { NodeUplink, PastTraffic, Traffic } from './types';

/** An uplink of a node. */
export type Uplink = NodeUplink;

export type Order = 'bytes' | 'packets' | 'connections' | 'mail';
export type Way = '' | '_in' | '_out';

export function readTraffic(query: Record<string, string>, signal: AbortSignal): Promise<Traffic> {
  return get<Traffic>('/v1/traffic', query, { signal });
}

/** The measured values that can be plotted for a VM. */
export type Measure = 'bytes' | 'packets' | 'connections' | 'mail';

type Values = (number | null)[];

/** A resolution in which nodes store past values: how far back it goes in seconds, its name in the API, and the interval of new values. */
export interface Past { reach: number; since: string; everyMs: number }

const older: Past[] = [{ reach: 3_600, since: '1h', everyMs: 10_000 }, { reach: 86_400, since: '24h', everyMs: 60_000 }];
/** The resolutions for the traffic of VMs, the finest first. */
export const pasts: Past[] = [{ reach: 120, since: '2m', everyMs: 2_000 }, ...older];
/** The resolutions for the load of nodes, the finest first. */
export const loadPasts: Past[] = [{ reach: 600, since: '10m', everyMs: 5_000 }, ...older];

/** Returns the finest resolution that goes back this many seconds. */
export function pastFor(reach: number, of = pasts): Past {
  return of.find((p) => p.reach >= reach) ?? of.at(-1)!;
}

export function readPast(vm: string, since: string, signal: AbortSignal): Promise<PastTraffic> {
  return get<PastTraffic>(path('vms', vm, 'traffic'), { since }, { signal });
}

/** Rows for a plot: times, then what is measured. The newest steps are left out while their nodes still count them. */
export function plotted(p: PastTraffic, measure: Measure): Values[] {
  const from = Date.parse(p.from) / 1000;
  const rows = measure === 'mail' ? [p.mail] : measure === 'bytes' ? [p.in.bytes, p.out.bytes].map((row) => row.map((v) => v && 8 * v)) : [p.in[measure], p.out[measure]];
  const end = Math.max(...rows.map((row) => row.findLastIndex((v) => v !== null))) + 1 || p.points;
  return [Array.from({ length: end }, (_, i) => from + (i + 1) * p.step), ...rows.map((row) => row.slice(0, end))];
}

/** Converts bytes per second to a text in bits per second, such as 43.9 Mbit/s. */
export const bits = (bytes: number) => si(8 * bytes) + 'bit/s';

/** Rows for a plot: times, then the bits a second that came in and went out on all uplinks. Their curves end at the same time. */
export function ofAllUplinks(traffic: Pick<Traffic, 'uplinks' | 'step'>, end: number): number[][] {
  const length = Math.max(0, ...traffic.uplinks.map((u) => u.curve.in.length));
  const row = (value: (back: number) => number) => Array.from({ length }, (_, i) => value(length - 1 - i));
  const sum = (way: 'in' | 'out') => row((back) => traffic.uplinks.reduce((n, u) => n + 8 * (u.curve[way].at(-1 - back) ?? 0), 0));
  return [row((back) => end - back * traffic.step), sum('in'), sum('out')];
}
