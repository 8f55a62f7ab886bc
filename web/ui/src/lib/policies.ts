import { t } from './i18n.svelte';
import { accountTitle } from './accountNames.svelte';
import { allAttacks, attacks, kindName, reported } from './incidents';
import { blockWithoutPolicy, stepsFor } from './recommended.svelte';
import { portText, rateText, visible } from './text';
import type { Direction, NamedPolicy, StepRequest } from './types';

/** Kinds of steps. Features add others, which have a parameter instead of the other fields. */
export const stepKinds = ['drop', 'gate', 'limit', 'ports', 'abused', 'sources', 'synproxy', 'reject', 'redirect'];
/** Whether a step of this kind can be limited to one direction. */
export const hasDirection = (kind: string) => stepKinds.includes(kind) && !['gate', 'abused', 'sources', 'synproxy'].includes(kind);
/** Whether a step of this kind can spare private traffic. */
export const hasPublicOnly = (kind: string) => ['ports', 'limit', 'abused'].includes(kind);

/** One block that a policy puts on a VM. */
export type Step = StepRequest;

export const modes = ['tell', 'propose', 'act'] as const;

/** Says what follows an incident: nothing, a proposal, or blocks. */
export type Policy = NamedPolicy;

/** The name of the VM that a response is about, or of the account if it is about all of its VMs. */
export const nameOf = (a: { name?: string; vm?: string; account?: string }): string => a.name || a.vm || (a.account ?? '');

/** A step in words: "after 10m: Ports tcp/25, outgoing". */
export function stepText(s: Step): string {
  const ports = (s.ports ?? []).map((p) => (typeof p === 'string' ? p : portText(p))).join(', ');
  const what = [t().policies.steps[s.kind] ?? s.kind, s.parameter || ports || (s.rate ? rateText(s.rate) : s.redirect_to)].filter(Boolean).join(' ');
  const way = s.direction && s.direction !== 'both' ? `, ${t().directions[s.direction]}` : '';
  return `${s.after ? `${t().policies.afterTime(s.after)} ` : ''}${visible(what, 200)}${way}${s.public_only ? `, ${t().quota.publicOnly}` : ''}`;
}

/** The incidents to which a policy applies, in words. */
export function scopeText(p: Policy): string {
  const kinds = p.on?.length ? p.on.map(kindName).join(', ') : t().policies.anyIncident;
  const whom = p.vm ? visible(p.vm_name || p.vm, 60) : p.account ? `${t().vms.owner} ${visible(accountTitle(p.account), 80)}` : '';
  return whom ? `${kinds} · ${whom}` : kinds;
}

/** A policy as the body of a request, without the fields that only the list has. */
export function requestOf(p: Policy): Partial<Policy> {
  const body: Partial<Policy> = { ...p };
  for (const field of ['name', 'vm_name', 'generation', 'warning', 'hidden', 'hidden_by'] as const) delete body[field];
  return body;
}

/** The fields of a step in the form. */
export interface StepForm { after: string; kind: string; parameter: string; direction: Direction; ports: string; rate: string; unit: 'mbit' | 'pps'; /** Empty for the automatic rate. */ gateRate: string; redirectTo: string; publicOnly: boolean }

export const newStep = (): StepForm => ({ after: '', kind: 'drop', parameter: '', direction: 'both', ports: '', rate: '10', unit: 'mbit', gateRate: '', redirectTo: '', publicOnly: false });

/** Whether a policy is only about reports. Only then may its first step wait, which gives the customer a deadline. */
export const onReports = (kinds: string[]) => kinds.length > 0 && kinds.every((kind) => reported.includes(kind));

/** The steps of a new policy for these kinds of incidents, or for all kinds if the list is empty. They never cut off an attacked VM. */
export function firstSteps(kinds: string[]): StepForm[] {
  if (onReports(kinds) && kinds.some((k) => ['report_mail', 'report_guessing'].includes(k))) return [{ ...newStep(), kind: 'abused' }];
  const attack = kinds.length ? kinds.find((k) => allAttacks.includes(k)) : attacks[0];
  const each = (attack ? [attack] : kinds).map((k): StepForm[] => {
    const steps = stepsFor(k).slice(0, kinds.join() === 'spread_in' ? 1 : undefined); // a network gets only gates
    const { kind = 'drop', direction = 'both', ports = '' } = blockWithoutPolicy(k);
    return steps.length ? steps.map(formOf) : [{ ...newStep(), kind, direction, ports }];
  });
  return new Set(each.map((steps) => JSON.stringify(steps))).size === 1 ? each[0]! : [newStep()];
}

export function formOf(s: Step): StepForm {
  const gate = s.kind === 'gate';
  const pps = gate ? undefined : s.rate?.packets_per_second;
  return {
    after: s.after ?? '', kind: s.kind, parameter: s.parameter ?? '', direction: s.direction ?? 'both', ports: (s.ports ?? []).map((p) => (typeof p === 'string' ? p : portText(p))).join(', '),
    rate: String(pps ?? (s.rate?.bits_per_second ?? 1e7) / 1e6), unit: pps ? 'pps' : 'mbit', gateRate: gate ? String(s.rate?.packets_per_second ?? '') : '',
    redirectTo: s.redirect_to ?? '', publicOnly: !!s.public_only,
  };
}

export function stepOf(f: StepForm, atOnce: boolean): Step {
  const s: Step = { kind: f.kind };
  if (!atOnce && f.after.trim()) s.after = f.after.trim();
  if (!stepKinds.includes(f.kind) && f.parameter.trim()) s.parameter = f.parameter.trim();
  if (hasDirection(f.kind) && f.direction !== 'both') s.direction = f.direction;
  const ports = f.ports.split(/[\s,]+/).filter(Boolean);
  if (f.kind === 'ports' || (f.kind === 'synproxy' && ports.length)) s.ports = ports.map((p) => (f.kind === 'synproxy' && /^\d/.test(p) ? `tcp/${p}` : p));
  if (f.kind === 'limit') s.rate = f.unit === 'pps' ? { packets_per_second: Math.round(Number(f.rate)) } : { bits_per_second: Math.round(Number(f.rate) * 1e6) };
  if (f.kind === 'gate' && f.gateRate) s.rate = { packets_per_second: Math.round(Number(f.gateRate)) };
  if (f.kind === 'redirect' && f.redirectTo.trim()) s.redirect_to = f.redirectTo.trim();
  if (f.publicOnly && hasPublicOnly(f.kind)) s.public_only = true;
  return s;
}
