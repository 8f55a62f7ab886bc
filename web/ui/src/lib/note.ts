import { kindsInNotes } from '../texts/incidentNames';
import { t } from './i18n.svelte';

/** The note of a block. A policy's note is stored with an older name of the incident's kind, which is replaced. */
export const noteText = (note: string) =>
  note.replace(
    /^(incident \S+: )(.+?)(?=, by policy )/,
    (_, start: string, name: string) => start + (t().incidents.kinds[kindsInNotes.get(name) ?? ''] ?? name),
  );
