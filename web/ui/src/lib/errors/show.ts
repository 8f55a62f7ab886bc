// Shows the notes on an error below the controls that they are about.
import { mount, unmount } from 'svelte';
import FieldNote from '../../components/forms/FieldNote.svelte';
import { ApiError, FormError } from '../api';
import { explainError, type Explained } from '../ui.svelte';
import { controlFor, controlsAround, type Control } from './controls';
import { notesOn, type Note } from './notes';

let count = 0;

function notesOf(error: unknown, controls: Control[]): Note[] {
  if (error instanceof ApiError && error.problem) return notesOn(error, controls);
  const field = error instanceof FormError ? error.field : error instanceof ApiError && error.code === 'no_name' ? 'name' : '';
  return [{ ...explainError(error), control: controlFor(controls, field) }];
}

/** Sets an attribute, and returns a function that restores it. */
function set(element: Element, name: string, value: string): () => void {
  const before = element.getAttribute(name);
  element.setAttribute(name, value);
  return () => (before === null ? element.removeAttribute(name) : element.setAttribute(name, before));
}

/** Shows a note at a control, and returns a function that removes it. */
function attach(note: Explained, control: HTMLElement): () => void {
  const id = `field-note-${++count}`;
  const holder = document.createElement('div');
  holder.className = 'field-note';
  const field = control.closest('.field:not(fieldset)');
  const group = control.matches('[type=radio], fieldset[data-field] *') ? control.closest('fieldset, [role=radiogroup]') : null;
  if (field) field.append(holder);
  else (group ?? control.closest('.row') ?? control.closest('label') ?? control).after(holder);
  control.closest('details')?.setAttribute('open', '');
  const shown = mount(FieldNote, { target: holder, props: { id, note } });
  const restore = [
    set(control, 'aria-invalid', 'true'),
    set(control, 'aria-describedby', `${id} ${control.getAttribute('aria-describedby') ?? ''}`.trim()),
  ];
  return () => {
    for (const undo of restore) undo();
    void unmount(shown);
    holder.remove();
  };
}

/** Shows an error at the fields of the form that contains box. It returns what belongs to no field, and a function that ends the showing. */
export function showAtFields(error: unknown, box: HTMLElement, advice: boolean): { rest: Explained; remove: () => void } {
  const notes = notesOf(error, controlsAround(box)).map((note) => (advice ? note : { ...note, todo: '' }));
  const placed = notes.flatMap(({ control, ...note }) => (control?.element ? [{ note, element: control.element }] : []));
  const removals = placed.map(({ note, element }) => attach(note, element));
  // A preview fails while the user types, so only an answer to the button may move the focus or the view.
  const first = placed[0]?.element;
  if (error instanceof FormError || (error instanceof ApiError && (error.retry !== 'reads' || error.code === 'no_name'))) {
    first?.focus();
    const shown = first ? document.getElementById(first.getAttribute('aria-describedby')!.split(' ')[0]!) : box;
    requestAnimationFrame(() => shown?.scrollIntoView({ block: 'nearest' }));
  }
  return {
    rest: notes.find((note) => !note.control) ?? { title: '', todo: '', fields: [] },
    remove: () => removals.forEach((remove) => remove()),
  };
}
