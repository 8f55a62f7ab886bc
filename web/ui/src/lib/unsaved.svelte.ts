import { untrack } from 'svelte';
import { SvelteSet } from 'svelte/reactivity';
import { router } from './router.svelte';

interface UnsavedForm {
  id: string;
  title: string;
  /** The path of the form's page, as in router.parts. */
  parts: string[];
}

/** The forms with unsaved changes. App.svelte keeps showing their page until the user agrees to leave it. */
export const unsaved = new SvelteSet<UnsavedForm>();

/** Lists the calling component's form as unsaved for as long as form returns something. */
export function trackUnsaved(form: () => Omit<UnsavedForm, 'parts'> | null): void {
  const parts = untrack(() => router.parts);
  $effect(() => {
    const current = form();
    if (!current) return;
    const entry = { ...current, parts };
    untrack(() => unsaved.add(entry));
    return () => unsaved.delete(entry);
  });
}
