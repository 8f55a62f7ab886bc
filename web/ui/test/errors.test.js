// Tests of how refusals are worded, and that every form lets them find their fields.
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { after, test } from 'node:test';
import { parse } from 'svelte/compiler';
import { createServer } from 'vite';

globalThis.matchMedia = () => ({ matches: false, addEventListener() {} });
globalThis.addEventListener = () => {};
const { setInterval } = globalThis;
globalThis.setInterval = (...args) => setInterval(...args).unref(); // the page's clocks would keep the process alive
const vite = await createServer({
  appType: 'custom',
  logLevel: 'error',
  optimizeDeps: { noDiscovery: true },
  server: { middlewareMode: true, hmr: false, ws: false, watch: null },
});
after(() => vite.close());
const { namesOf } = await vite.ssrLoadModule('/src/lib/errors/controls.ts');
const { requestFields } = await vite.ssrLoadModule('/src/lib/errors/words.ts');
const { notesOn } = await vite.ssrLoadModule('/src/lib/errors/notes.ts');
const { ApiError } = await vite.ssrLoadModule('/src/lib/api.ts');

const control = (name, label, more = {}) => ({ names: [name], label, text: '', ...more });

/** Returns the notes on a refusal as text, each after the label of its control in brackets. */
function shown(problem, controls = [], request = {}) {
  const e = Object.assign(new ApiError(problem.code, problem.detail, 400, problem), { retry: 'once' }, request);
  return notesOn(e, controls)
    .map((n) => [n.control && `[${n.control.label}]`, n.title, ...n.fields, n.todo].filter(Boolean).join(' '))
    .join('\n');
}

const invalid = (...errors) => ({
  code: 'invalid',
  detail: errors.map(([location, message]) => `${location}: ${message}`).join('; '),
  errors: errors.map(([location, message, value]) => ({ location, message, value })),
});

test('an error is at its control, with the label in place of the name in the API', () => {
  const form = [control('pay_url', 'Payment link'), control('for', 'How long', { text: 'soon' }), control('url', 'Address')];
  assert.equal(
    shown(invalid(['body.pay_url', 'want a URL such as https://pay.example/'], ['body.duration', 'is not a duration', 'soon']), form),
    '[Payment link] Payment link: enter a URL such as https://pay.example/.\n[How long] How long: is not a duration.',
  );
  const secret = invalid(['body.bearer', 'is only for https']);
  assert.match(shown(secret, form, { sent: { body: { bearer: 'soon' } } }), /^\[How long\]/, 'by the value that was sent');
  assert.equal(shown(invalid(['body.url', 'is the same as pay_url']), form), '[Address] Address: is the same as “Payment link”.');
  assert.equal(shown(invalid(['body.never_expires', 'is not possible'])), 'The request is not possible.');
  const twice = [control('a', 'A', { text: 'x' }), control('b', 'B', { text: 'x' })];
  assert.equal(shown(invalid(['body.note', 'is too short', 'x']), twice), 'Note: is too short.', 'an ambiguous value selects none');
  const taken = { code: 'revision_mismatch', detail: 'there is a policy a already; choose another name' };
  assert.equal(shown(taken, [control('id', 'Name')]), '[Name] There is a policy a already; choose another name.');
});

test('names keep their letters', () => {
  for (const detail of ['node-2 is needed', 'web has no address', 'app is stopped', 'my_vm: it is gone', 'mail: it is gone']) {
    assert.equal(shown({ code: 'conflict', detail }), `${detail}.`);
  }
  assert.equal(
    shown({ code: 'conflict', detail: 'there is no list "pay_url"; b1 is in force' }),
    'There is no list "pay_url"; b1 is in force.',
  );
});

test('advice names only what the form has', () => {
  const force = control('force', 'Anyway', { toggle: true });
  const admin = 'An admin can override this.';
  const list = 'the list would be empty; it stays. If that is right, put it with force (force=true, or palisade list put --force)';
  for (const [code, detail, controls, want] of [
    ['conflict', list, [], `The list would be empty; it stays. ${admin}`],
    ['conflict', list, [force], 'The list would be empty; it stays. If that is right, put it with “Anyway”.'],
    ['conflict', 'it runs; drain it, or use force if it is gone', [force], 'It runs; drain it, or tick “Anyway” if it is gone.'],
    [
      'too_many',
      'it cuts you off; protect it, lift the block, or use force',
      [],
      `It cuts you off; protect it, or lift the block. ${admin}`,
    ],
    ['too_many', 'it is wide; give confirm_within, or force. Also: it has VMs', [], `It is wide. Also: it has VMs. ${admin}`],
    ['conflict', 'it is full; choose a smaller size, or --no-daily-copy', [], 'It is full; choose a smaller size.'],
    ['conflict', 'it is gone; see palisade node ls --all', [], 'It is gone; see palisade node ls --all.'],
  ]) {
    assert.equal(shown({ code, detail }, controls), want);
  }
});

test('an unknown outcome has one piece of advice', () => {
  const unknown = { code: 'outcome_unknown', detail: 'context deadline exceeded; a retry with the same Idempotency-Key (auto-1) is safe' };
  assert.equal(
    shown(unknown, [], { retry: 'twice', retryAfter: 1 }),
    'The fleet did not confirm this in time. The change may have been made. Look before you try again, or it may be made twice.',
  );
  assert.doesNotMatch(shown(unknown, [], { retry: 'reads' }), /change|Idempotency/);
});

/** Yields the elements below a node of a template, each with its attributes as source text, and with the data-field that applies to it. */
function* elements(node, source, field) {
  if (node?.type === 'RegularElement') {
    const text = (a) => source.slice(a.start, a.end).replace(/^[^=]*=|"/g, '');
    const attributes = Object.fromEntries(node.attributes.map((a) => [a.name, text(a)]));
    field = attributes['data-field'] ?? field;
    yield { tag: node.name, ...attributes, field };
  }
  for (const child of Object.values(node ?? {})) if (typeof child === 'object') yield* elements(child, source, field);
}

function* templates(pattern) {
  for (const file of readdirSync('src', { recursive: true }).filter((name) => name.endsWith('.svelte'))) {
    const source = readFileSync(`src/${file}`, 'utf8');
    if (pattern.test(source)) yield [file, [...elements(parse(source, { modern: true }).fragment, source)]];
  }
}

// A text is found by its value. Numbers and lines are converted before they are sent, and the checkbox for force is named in advice.
test('a control that an error can not find by its value has the name of a field of the API', () => {
  const unnamed = [];
  for (const [file, all] of templates(/type="number"|<textarea|bind:checked=\{[\w.]*force\}|data-field/)) {
    for (const e of all) {
      const isForce = /force\}$/.test(e.checked ?? '');
      if (!isForce && !e.field && e.tag !== 'textarea' && e.type !== 'number') continue;
      const names = namesOf(e).map((name) => name.split(/[.[]/)[0]);
      const known = (name) => (isForce ? name === 'force' : requestFields.has(name) || name.includes('{'));
      if (e.field !== '' && !(e.field ? names.every(known) : names.some(known))) unnamed.push(`${file}: ${e.id ?? e.value ?? e.checked}`);
    }
  }
  assert.deepEqual(unnamed, [], 'give each data-field="NAME", or data-field="" if no field of a request is made from it');
});

test('a link to a file of the API is a download, so that its failure is shown', () => {
  for (const [file, all] of templates(/href=("\/v1\/|\{path\()/)) {
    const links = all.filter((e) => e.tag === 'a' && /^(\/v1\/(?!login)|\{path\()/.test(e.href ?? ''));
    for (const link of links) assert.ok('download' in link, `${file}: ${link.href}`);
  }
});
