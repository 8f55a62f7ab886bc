// Maps the field named in an API error to the matching input of a form.

/** An input, select or textarea, as errors see it. */
export interface Control {
  /** The fields of the API that it may set; see namesOf. */
  names: string[];
  label: string;
  /** What the user has typed; empty for anything but a text. */
  text: string;
  /** It is a checkbox. */
  toggle?: boolean;
  element?: HTMLElement;
}

type Input = HTMLInputElement | HTMLSelectElement | HTMLTextAreaElement;

/** Returns the names in a control's data-field. Without that, they are its name and the end of its id: c-time-zone sets time_zone. */
export function namesOf({ field, name = '', id = '' }: { field?: string | undefined; name?: string; id?: string }): string[] {
  return field?.split(' ') ?? [name, id.slice(id.indexOf('-') + 1)].filter(Boolean).map((n) => n.replaceAll('-', '_'));
}

function labelOf(input: Input): string {
  const group = input.type === 'radio' || input.matches('fieldset[data-field] *') ? input.closest('fieldset, [role=radiogroup]') : null;
  const label = group ? group.querySelector('legend') : input.labels?.[0];
  const own = [...(label?.childNodes ?? [])].filter((node) => !node.contains(input) && !(node instanceof Comment));
  return ((group ?? input).getAttribute('aria-label') ?? own.map((node) => node.textContent).join('')).trim().replace(/[:.]$/, '');
}

/** Returns the controls of the form, dialog or page that contains an element. */
export function controlsAround(element: Element | null | undefined): Control[] {
  const dialog = element?.closest('dialog') ?? null;
  const inputs = (dialog ?? element?.closest('form, .panel, .page'))?.querySelectorAll<Input>('input, select, textarea') ?? [];
  return [...inputs]
    .filter((input) => input.closest('dialog') === dialog && (input.checkVisibility() || input.closest('details:not([open])')))
    .map((input) => ({
      names: namesOf({ field: input.closest<HTMLElement>('[data-field]')?.dataset['field'], name: input.name, id: input.id }),
      label: labelOf(input),
      text: ['text', 'textarea', 'url', 'search'].includes(input.type) ? input.value.trim() : '',
      toggle: input.type === 'checkbox',
      element: input,
    }));
}

/** Returns the place of a field without the part of the request that it is in: steps[1].rate for body.steps[1].rate. */
export const fieldAt = (location: string): string => location.replace(/^(body|path|query|header)(\.|$)/, '');

/** Returns the control for a place in a request: the one with its name, or else the only one that has the value that was sent. */
export function controlFor(controls: Control[], location: string, value?: unknown): Control | undefined {
  const field = fieldAt(location);
  if (!field) return undefined;
  const parts = field.replace(/\[\d+\]/g, '').split('.');
  const has = (c: Control) =>
    typeof value === 'string' && value !== '' && (c.text === value || (field.endsWith(']') && c.text.split(/[\s,;]+/).includes(value)));
  for (const name of [field, field.replace(/(\.\w+|\[\d+\])$/, ''), ...parts.reverse(), field === 'name' && 'id']) {
    const named = controls.filter((c) => name && c.names.includes(name));
    if (named.length) return named.find(has) ?? named[0];
  }
  const typed = controls.filter(has);
  return typed.length === 1 ? typed[0] : undefined;
}
