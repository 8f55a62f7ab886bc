import { FormError, get, send } from '../../lib/api';
import { Live } from '../../lib/live.svelte';
import { fleet } from '../../lib/state.svelte';
import { briefDuration } from '../../lib/time';
import type { Field, Section } from './sections';
import { settingsTexts } from './texts';

export type Values = Record<string, unknown>;

/** Returns the values of a section's fields in a document, as the form shows them. */
export function valuesOf(section: Section, document: Values): Values {
  const source = (section.within ? document[section.within] : document) as Values;
  const valueOf = ({ key, type }: Field) => {
    if (type === 'duration') return briefDuration(source[key] as string);
    if (type === 'checkboxes') return [...(source[key] as string[])].sort();
    return source[key] ?? (type === 'number' ? null : '');
  };
  return Object.fromEntries(section.fields.map((field) => [field.key, valueOf(field)]));
}

export const equal = (a: Values, b: Values) => JSON.stringify(a) === JSON.stringify(b);

/** A document of the API that one or more sections edit. Like a Live, it must be created while a component is initialized. */
export class Resource extends Live<Values> {
  /** sends says what its PUT takes: the whole document, or only the section's fields. */
  constructor(
    private readonly path: string,
    private readonly sends: 'document' | 'fields',
    since = () => fleet.rev.objects,
  ) {
    super((signal) => get<Values>(path, undefined, { signal }), { since });
  }

  /** Saves one section into the newest document. It refuses if the section no longer has the original values. */
  async save(section: Section, original: Values, edited: Values): Promise<Values> {
    this.value = await get<Values>(this.path);
    const { revision, ...newest } = this.value;
    const stored = valuesOf(section, newest);
    if (!equal(stored, original) && !equal(stored, edited)) throw new FormError(settingsTexts().conflict);
    const changed = Object.entries(edited).filter(([key, v]) => this.sends === 'fields' || v !== original[key]);
    const values = Object.fromEntries(changed.map(([key, v]) => [key, typeof v === 'string' ? v.trim() : (v ?? undefined)]));
    const changes = section.within ? { [section.within]: { ...(newest[section.within] as Values), ...values } } : values;
    const body = this.sends === 'document' ? { ...newest, ...changes } : changes;
    this.value = await send<Values>('PUT', this.path, body, { revision: Number(revision ?? 0) });
    return this.value;
  }
}
