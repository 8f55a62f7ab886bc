// Decides what needs a person, and in which order.
import { allAttacks, isHeldBack, quotas, reported } from './incidentKinds';
import { groupProblems, type NodeProblem as Problem, type ProblemGroup } from './problems';
import type { Due, FixedClaim, Listed, PolicyResponse, SeenMark } from './types';

/** An alert on the overview. Its key is the same in every browser, and its level grows when it gets worse. since is in ms.
 * related are other incidents about the same abuse. */
export type Line = { key: string; level: number; urgent: boolean; since?: number; related?: { id: string; kind: string }[] } & (
  | { kind: 'reports'; count: number }
  | { kind: 'fixed'; claim: FixedClaim }
  | { kind: 'incident'; incident: Listed }
  | { kind: 'proposal'; response: PolicyResponse }
  | { kind: 'unconfirmed'; due: Due }
  | { kind: 'problem'; group: ProblemGroup }
);

const reportCodes = ['report_urgent', 'reports_waiting'];

const sinceOf = (p: Problem) => (p.since ? Date.parse(p.since) : 0);

/** Returns one line for the reports that wait on all nodes. The text of each node's problem has their number. */
function reportLines(problems: Problem[], code: string): Line[] {
  const ofNodes = problems.filter((p) => p.code === code);
  const since = Math.max(...ofNodes.map(sinceOf));
  const count = ofNodes.reduce((sum, p) => sum + Number(/: (\d+)/.exec(p.text)?.[1] ?? 1), 0);
  return count ? [{ kind: 'reports', key: code, level: count, urgent: code === 'report_urgent', count, since }] : [];
}

/** An incident gets worse each time its peak passes a power of two, and a case also with each new report. It also does if its gate fails. */
function levelOf(i: Listed): number {
  if (isHeldBack(i)) return 0;
  return Math.floor(Math.log2(1 + Math.max(0, i.peak))) + (i.case ? seconds(i.case.last_report) : 0);
}

const seconds = (time: string) => Math.floor(Date.parse(time) / 1000);

/** Returns the place of a line: first running attacks on VMs, then other urgent lines, then the rest. */
function rankOf(line: Line): number {
  if (!line.urgent) return 2;
  const kind = line.kind === 'incident' ? line.incident.kind : line.kind === 'proposal' ? line.response.kind : '';
  return allAttacks.includes(kind) ? 0 : 1;
}

/** A proposal is urgent if its incident is measured, and no gate holds it back yet. */
function proposalLine(response: PolicyResponse, incidents: Listed[]): IncidentLine {
  const gated = incidents.some((i) => i.id === response.incident && isHeldBack(i));
  const urgent = !gated && !reported.includes(response.kind) && !quotas.includes(response.kind);
  return { kind: 'proposal', key: `proposal:${response.incident}`, level: 0, urgent, response };
}

type IncidentLine = Extract<Line, { kind: 'incident' | 'proposal' }>;

const subjectOf = (l: IncidentLine) => (l.kind === 'incident' ? l.incident : { ...l.response, id: l.response.incident });

/**
 * Makes one line of a VM's abuse and the case that reports it. The abuse leads, unless only the case has a proposal.
 * A case has the kind of the abuse after report_, and report_flood stands for all outgoing floods.
 */
function mergeCases(lines: IncidentLine[]): Line[] {
  const cases = lines.filter((l) => reported.includes(subjectOf(l).kind));
  const merged = new Set<Line>();
  for (const line of cases) {
    const { vm, kind } = subjectOf(line);
    const measured = vm && lines.find((l) => subjectOf(l).vm === vm && `report_${subjectOf(l).kind.replace(/.+_out$/, 'flood')}` === kind);
    if (!measured) continue;
    const [first, second] = line.kind === 'proposal' && measured.kind === 'incident' ? [line, measured] : [measured, line];
    Object.assign(first, { urgent: measured.urgent, level: first.level + second.level, related: [...(first.related ?? []), subjectOf(second)] });
    merged.add(second);
  }
  return lines.filter((l) => !merged.has(l));
}

/** Returns the lines, the most urgent first. An incident that a block stops needs nobody. A customer's word hides no measured one. */
export function linesOf(from: { problems: Problem[]; incidents: Listed[]; proposals?: PolicyResponse[]; claims: FixedClaim[]; due: Due[] }): Line[] {
  const proposed = new Set(from.proposals?.map((a) => a.incident));
  const incidents = from.incidents.filter((i) => !i.blocked && !proposed.has(i.id) && !(i.case && from.claims.some((c) => c.incident === i.id)));
  const problems = from.problems.filter((p) => !reportCodes.includes(p.code));
  const unconfirmed = from.due.filter((d) => d.what === 'unconfirmed');
  return [
    ...reportCodes.flatMap((code) => reportLines(from.problems, code)),
    ...mergeCases([
      ...(from.proposals ?? []).map((a) => proposalLine(a, from.incidents)),
      ...incidents.map((i): IncidentLine => ({ kind: 'incident', key: `incident:${i.id}`, level: levelOf(i), urgent: !i.case && !isHeldBack(i), incident: i })),
    ]),
    ...from.claims.map((claim): Line => ({ kind: 'fixed', key: `fixed:${claim.id}`, level: seconds(claim.at), urgent: false, claim })),
    ...unconfirmed.map((due): Line => ({ kind: 'unconfirmed', key: `unconfirmed:${due.block.id}`, level: 0, urgent: false, due })),
    ...groupProblems(problems).map((group): Line => {
      const since = Math.max(...group.reports.map(sinceOf));
      return { kind: 'problem', key: `problem:${group.code}`, level: group.reports.length, urgent: group.urgent, group, since };
    }),
  ].sort((a, b) => rankOf(a) - rankOf(b));
}

/** Returns the mark that hides a line, unless the line has got worse since, or has ended and begun again. */
export function markOf(line: Line, marks: SeenMark[]): SeenMark | undefined {
  const mark = marks.find((m) => m.key === line.key);
  if (!mark || (line.since ?? 0) > Date.parse(mark.at)) return undefined;
  // Fewer reports may still include a new one.
  const covered = line.kind === 'reports' ? line.level === mark.level : line.level <= mark.level;
  return covered ? mark : undefined;
}
