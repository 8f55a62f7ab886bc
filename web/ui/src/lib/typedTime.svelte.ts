import { get, pause } from './api';
import { t } from './i18n.svelte';
import { timeZone, toField } from './time';
import type { ParsedTime } from './types';

/** Asks the server what a text means. The page has no parser of its own, so it reads times exactly as the command line does. */
export function parseTime(text: string, { past = false, through = false } = {}, signal?: AbortSignal): Promise<ParsedTime> {
  const query = { text, zone: timeZone(), past: past || undefined, through: through || undefined };
  return get<ParsedTime>('/v1/time', query, signal ? { signal } : {});
}

/** Why a time was not understood, in the page's language; empty if it was. */
export function timeProblem({ problem }: ParsedTime): string {
  const texts: Record<string, string> = t().typedTime.problems;
  return problem ? (texts[problem] ?? t().typedTime.problems.unreadable) : '';
}

const debounceMs = 120;

interface Options {
  text?: string;
  at?: string | undefined;
  past?: boolean;
  through?: boolean;
}

/** The state of a TimeField. A text is parsed once, so the time that the field shows is the one that is sent, also after midnight. */
export class TypedTime {
  /** "friday" and "2h" lie before now. */
  readonly past: boolean;
  /** It is the end of an exemption, so "friday" includes Friday. */
  readonly through: boolean;
  /** The meaning of the present text; null while it is empty or the answer is missing. */
  parsed = $state.raw<ParsedTime | null>(null);
  /** The server did not answer. */
  failed = $state(false);
  private typed = $state('');
  private request: AbortController | null = null;

  constructor({ text = '', at, past = false, through = false }: Options = {}) {
    this.through = through;
    this.past = past;
    if (at) this.set(at);
    else this.text = text;
  }

  get text(): string {
    return this.typed;
  }

  set text(text: string) {
    if (text === this.typed) return;
    this.set('');
    this.typed = text;
    if (this.pending) void this.ask(debounceMs);
  }

  /** Shows a time of the API, or none. The time keeps its seconds until the user edits the text. */
  set(at: string | undefined): void {
    this.request?.abort();
    this.failed = false;
    // eslint-disable-next-line svelte/prefer-svelte-reactivity -- the date is only formatted
    this.typed = at ? toField(new Date(at)) : '';
    this.parsed = at ? { at, zoned: true } : null;
  }

  /** The time in RFC 3339. It is also empty while there is a problem, so check that first. */
  get at(): string {
    return this.parsed?.at ?? '';
  }

  /** A duration for the API, if the user typed one. */
  get duration(): string {
    return this.parsed?.duration ?? '';
  }

  get pending(): boolean {
    return !this.parsed && this.typed.trim() !== '';
  }

  /** Why a form can't use the time yet; empty if the text is understood or empty. */
  get problem(): string {
    if (this.pending) return this.failed ? t().typedTime.failed : t().common.loading;
    return this.parsed ? timeProblem(this.parsed) : '';
  }

  /** Waits for the answer, and returns the time, which is empty only for an empty text. Throws the problem, if there is one. */
  async resolve(): Promise<string> {
    if (this.pending) await this.ask();
    // eslint-disable-next-line @typescript-eslint/only-throw-error -- forms show a thrown string as it is
    if (this.problem) throw this.problem;
    return this.at;
  }

  async ask(delayMs = 0): Promise<void> {
    this.request?.abort();
    const { signal } = (this.request = new AbortController());
    await pause(delayMs, signal);
    const parsed = await parseTime(this.typed, this, signal).catch(() => null);
    if (signal.aborted) return;
    this.parsed = parsed;
    this.failed = !parsed;
  }
}
