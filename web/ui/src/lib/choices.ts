import { send } from './api';
import type { Hit } from './find';
import { short, targetOf } from './text';
import type { Named, NamedThing, Target } from './types';

/** One of several targets that can be blocked together. */
export interface Choice {
  target: Target;
  name: string;
  hint: string;
  blocked: boolean;
  /** The words around it in the pasted text. */
  context?: string | undefined;
  /** An address that is not ours. */
  outside?: boolean | undefined;
  /** The user has selected it. */
  on: boolean;
}

/** The targets in a pasted text, and the entries that are not known in the fleet. */
export interface Pasted {
  choices: Choice[];
  unknown: string[];
  /** If the text is a table: its columns, and the number of the one that the user has chosen. */
  table?: { text: string; columns: NonNullable<Named['columns']>; column: number | undefined } | undefined;
}

function choiceOf(i: NamedThing): Choice {
  const id = short(targetOf(i.target).id);
  const hint = [i.text === i.name || i.text === id ? '' : i.text, i.owner].filter(Boolean).join(' · ');
  return { target: i.target, name: i.name || id, hint, blocked: i.blocked && !i.only_protects, context: i.context, outside: i.outside, on: i.sure };
}

/** The largest text that is sent, a little below the server's limit. */
const mostBytes = 1_000_000;

/** Finds the VMs, accounts and addresses in a mail, a log or a column of a table. */
export async function namedIn(text: string, signal?: AbortSignal, column?: number): Promise<Pasted> {
  let part = text.slice(0, mostBytes);
  while (new Blob([JSON.stringify(part)]).size > mostBytes) part = part.slice(0, part.length / 2);
  const found = await send<Named>('POST', '/v1/search', { text: part, column }, signal ? { signal } : {});
  return { choices: found.items.map(choiceOf), unknown: found.unknown, table: found.columns && { text: part, columns: found.columns, column } };
}

/** Whether a pasted text has several words, so that it is not a single name to search for. */
export const hasSeveral = (text: string): boolean => /[\s,;]/.test(text.trim());

/** Like namedIn, but returns hits of a search, from which the user chooses. */
export async function hitsIn(text: string, signal?: AbortSignal): Promise<Hit[]> {
  const { choices } = await namedIn(text, signal);
  return choices.map((c) => ({ ...targetOf(c.target), name: c.name, hint: c.hint, blocked: c.blocked }));
}
