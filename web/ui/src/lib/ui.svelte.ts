import { ApiError } from './api';
import type { BlockForm } from './blockForm';
import type { Pasted } from './choices';
import { errorWording } from './errors/loaded.svelte';
import { t } from './i18n.svelte';
import type { Written } from './outcome';
import { plain } from './said';
import { fleet } from './state.svelte';
import type { PolicyResponse, Scope, Shape, Target } from './types';

export interface Toast {
  id: number;
  text: string;
  kind: 'ok' | 'bad';
  /** Set if the message shows the outcome of a write of blocks or exemptions. */
  written?: Written;
  /** Undoes the action that the message is about. */
  undo?: (() => Promise<void>) | undefined;
  /** Value of Date.now() at which the message disappears. */
  until: number;
}

/** How long an action can be undone with one click, in ms. */
const undoMs = 15_000;

/** What a message is about. An outcome shows the present state of its subject, so two about the same one would read the same. */
function topicOf({ text, written }: Pick<Toast, 'text' | 'written'>): string {
  return written ? JSON.stringify((written.subject ? [written.subject] : written.blocks).map((b) => b.target)) : text;
}

/** Dialogs and messages that are shown on top of every page. */
class Ui {
  /** Set while the block dialog is open: its target, if there is one, and the values of its fields. */
  block = $state.raw<{ target?: Target; label?: string; fill?: Partial<BlockForm>; several?: Pasted } | null>(null);
  /** Set while the dialog for lifting a block is open. */
  lift = $state.raw<{ id: string; shape: Shape; reason: string; state: string; subject: string; timeToPay?: boolean } | null>(null);
  /** Set while the dialog with the steps of a response is open. */
  response = $state.raw<PolicyResponse | null>(null);
  /** The VM or account that the present page is about. The block dialog begins with it. */
  subject: { target: Target; label: string } | null = null;
  toasts = $state.raw<Toast[]>([]);
  private next = 1;

  openBlock(target?: Target, label?: string, fill?: Partial<BlockForm>): void {
    this.block = { ...(target ? { target } : {}), ...(label ? { label } : {}), ...(fill ? { fill } : {}) };
  }

  /** Opens the block dialog for the subject of the page, or empty if it has none. */
  blockSubject(): void {
    this.openBlock(this.subject?.target, this.subject?.label);
  }

  /** Opens the block dialog with several targets to choose from. */
  openSeveral(several: Pasted): void {
    this.block = { several };
  }

  say(text: string, kind: 'ok' | 'bad' = 'ok', undo?: () => Promise<void>): Toast {
    return this.show({ text, kind, undo }, undo ? undoMs : kind === 'ok' ? 5_000 : 12_000);
  }

  /** Shows the server's verdict after a write of blocks or exemptions. It takes no text, because only the server knows the outcome. */
  showOutcome(written: Written, undo?: () => Promise<void>): Toast {
    return this.show({ text: '', kind: 'ok', written, undo }, undoMs);
  }

  private show(content: Omit<Toast, 'id' | 'until'>, ms: number): Toast {
    const id = this.next++;
    const toast: Toast = { ...content, id, until: Date.now() + ms };
    this.toasts = [...this.toasts.filter((x) => topicOf(x) !== topicOf(toast)).slice(-2), toast];
    setTimeout(() => this.drop(id), ms);
    return toast;
  }

  /** Undoes the action that a message is about. */
  async undo(toast: Toast): Promise<void> {
    try {
      await toast.undo?.();
      this.drop(toast.id);
    } catch (e) {
      this.fail(e);
    }
  }

  drop(id: number): void {
    this.toasts = this.toasts.filter((x) => x.id !== id);
  }

  /** Shows an error as a message. */
  fail(e: unknown): void {
    const { title, todo, fields } = explainError(e);
    if (title) this.say(plain([title, ...fields, todo].join(' ')), 'bad');
  }
}

export const ui = new Ui();

/** Names the subject of a page for as long as the calling component is shown. */
export function pageIsAbout(subject: () => Ui['subject']): void {
  $effect(() => {
    ui.subject = subject();
    return () => (ui.subject = null);
  });
}

/** Why the user can't make a change now; empty if nothing prevents it. */
export function whyNot(scope: Scope = 'operator'): string {
  if (!fleet.sees(scope)) return t().errors.scope(scope, fleet.who?.scope ?? '');
  if (fleet.link === 'lost') return t().errors.cutOff;
  if (!fleet.writable) return t().errors.noQuorumNow;
  return '';
}

/** Reports whether a write may have taken effect although it failed. */
function mayBeDone(e: ApiError): boolean {
  return ['unreachable', 'timeout', 'garbled', 'outcome_unknown'].includes(e.code) || (e.code === 'http' && e.status >= 500); // a proxy had no answer from the node
}

/** An error in words: what happened, what to do, and further lines. */
export interface Explained {
  title: string;
  todo: string;
  fields: string[];
}

/** Words an error. A lost connection needs no code that is loaded later, because that could not be loaded then. */
export function explainError(e: unknown): Explained {
  const texts = t().errors;
  if (!(e instanceof ApiError)) return { title: String(e), todo: '', fields: [] };
  if (e.problem && errorWording.module) return errorWording.module.explain(e);
  const known = texts.codes[e.code];
  const title = (!e.problem && known ? known.title : e.detail).replace(/[^.!?]$/, '$&.');
  return { title, todo: e.retry !== 'reads' && mayBeDone(e) ? texts.mayBeDone[e.retry] : (known?.todo ?? texts.other), fields: [] };
}
