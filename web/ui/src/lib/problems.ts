// Combines equal problems of several nodes.
import type { Status } from './types';

export type NodeProblem = Status['problems'][number];

/** A problem with the reports of all nodes that have it. There is at least one report. */
export interface ProblemGroup {
  code: string;
  urgent: boolean;
  reports: NodeProblem[];
}

/** Returns one group for each code, in the order of the problems. Watch-only mode is left out, because it has a banner. */
export function groupProblems(problems: NodeProblem[]): ProblemGroup[] {
  const groups = new Map<string, ProblemGroup>();
  for (const p of problems.filter((p) => p.code !== 'watch_only')) {
    const group = groups.get(p.code) ?? { code: p.code, urgent: p.severity === 'critical', reports: [] };
    group.reports.push(p);
    groups.set(p.code, group);
  }
  return [...groups.values()];
}
