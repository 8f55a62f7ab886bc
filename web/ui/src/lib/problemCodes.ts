// How each problem is presented. The table is shared with notifications, and too large for the first page.
import table from '../../../../internal/util/problemcodes/codes.tsv?raw';
import type { Lang } from './languages';
import type { ProblemGroup } from './problems';

interface Code {
  /** It concerns the whole fleet, whichever node reports it. */
  fleet: boolean;
  /** The path of the page on which it is fixed. */
  view: string;
  name: Record<Lang, string>;
}

const nodeView = '/nodes/ID';

function parse(row: string): [string, Code] {
  const [code = '', scope, view = '', en = '', ru = ''] = row.split('\t');
  return [code, { fleet: scope === 'fleet', view, name: { en, ru } }];
}

export const codes = new Map(table.trim().split('\n').slice(1).map(parse));

/** A code that only a newer node knows counts as a problem of that node. */
export const describe = (code: string): Code => codes.get(code) ?? { fleet: false, view: nodeView, name: { en: code, ru: code } };

/** Returns the path of the page on which a problem is fixed. */
export function viewOf({ code, reports }: ProblemGroup): string {
  const { view } = describe(code);
  if (view !== nodeView) return view;
  return reports.length > 1 ? '/nodes' : `/nodes/${encodeURIComponent(reports[0]!.node)}`;
}

/** Returns the link to that page. The pages of nodes and billing list their problems; above any other, the query shows this one. */
export function linkOf(group: ProblemGroup): string {
  const view = viewOf(group);
  return /^\/(nodes|billing)/.test(view) ? view : `${view}?problem=${group.code}`;
}

/**
 * Splits the nodes' texts into their findings and the advice, which is the sentences with which all of them end.
 * Nodes with the same finding are listed together.
 */
export function splitTexts({ reports }: ProblemGroup): { findings: { nodes: string[]; text: string }[]; advice: string } {
  const sentences = reports[0]!.text.split('. ');
  const endings = sentences.slice(1).map((_, i) => sentences.slice(i + 1).join('. '));
  const advice = endings.find((ending) => reports.every((p) => p.text.endsWith(`. ${ending}`))) ?? '';
  const nodesOf = new Map<string, string[]>();
  for (const p of reports) {
    const finding = p.text.slice(0, p.text.length - advice.length).trim();
    nodesOf.set(finding, [...(nodesOf.get(finding) ?? []), p.node]);
  }
  return { findings: [...nodesOf].map(([text, nodes]) => ({ nodes, text })), advice };
}
