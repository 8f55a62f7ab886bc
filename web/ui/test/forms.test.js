// Tests of what forms do with the user's input.
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { createServer } from 'vite';

globalThis.matchMedia = () => ({ matches: false, addEventListener() {} });
globalThis.addEventListener = () => {};
const vite = await createServer({
  appType: 'custom',
  logLevel: 'error',
  optimizeDeps: { noDiscovery: true },
  server: { middlewareMode: true, hmr: false, ws: false, watch: null },
});
after(() => vite.close());

test('a form saves unless a field that the user has changed has changed too', async () => {
  const { Edit, changesOf } = await vite.ssrLoadModule('/src/lib/edit.ts');
  const { ApiError } = await vite.ssrLoadModule('/src/lib/api.ts');
  const original = { revision: 1, node: 'n1', note: '', declared: ['192.0.2.7'] };
  let stored = { ...original, revision: 2, node: 'n2' };
  const edit = new Edit(async () => stored, original);
  const changes = changesOf(original, { note: 'mine', declared: ['192.0.2.7'], ends_at: null });
  assert.deepEqual(changes, { note: 'mine' });
  const write = async ({ revision }) => revision;
  assert.equal(await edit.save(changes, write), 2, 'another field has changed');
  const overtaken = async ({ revision }) => {
    stored = { ...stored, revision: 3 };
    if (revision !== 3) throw new ApiError('revision_mismatch', '');
    return revision;
  };
  assert.equal(await edit.save(changes, overtaken), 3, 'between the read and the write');
  stored = { ...stored, revision: 4, note: 'mine' };
  assert.equal(await edit.save(changes, write), 4, 'the answer to the first try was lost');
  stored = { ...stored, revision: 5, note: 'theirs' };
  await assert.rejects(edit.save(changes, write), /changed to “theirs”/);
  assert.equal(await edit.save(changes, write), 5, 'the user has seen the other value');
  stored = { ...stored, revision: 6, life: 6 };
  await assert.rejects(edit.save(changes, write), /another VM/);
  await assert.rejects(edit.save(changes, write), /another VM/, 'a second try');
});

test('fields for addresses take separators, comments and ranges', async () => {
  const { addressesIn, asLines, typedLines } = await vite.ssrLoadModule('/src/lib/addresses.ts');
  for (const [text, want] of [
    ['192.0.2.1, 192.0.2.2 2001:db8::1; 192[.]0[.]2[.]3', '192.0.2.1 192.0.2.2 2001:db8::1 192.0.2.3'],
    ['# feed\n192.0.2.1 # was 192.0.2.9\n; 192.0.2.8\n192.0.2.0/25 ; SBL1', '192.0.2.1 192.0.2.0/25'],
    ['192.0.2.1 - 192.0.2.9, 192.0.2.0 255.255.255.0', '192.0.2.1-192.0.2.9 192.0.2.0/255.255.255.0'],
    ['192.0.2.1 typo', '192.0.2.1 typo'],
    ['192.0.2.1; 192.0.2; 192.0.2.3; since 2024', '192.0.2.1 192.0.2 192.0.2.3'],
    ['192.0.2.1; typo; 2001:db8:1', '192.0.2.1 typo 2001:db8:1'],
    ['192.0.2.1; 2024.01.05; 12:30:00', '192.0.2.1'],
  ]) {
    assert.equal(addressesIn(text).join(' '), want);
  }
  assert.equal(asLines('192.0.2.1, 192.0.2.2\n192.0.2.3 # one'), '192.0.2.1\n192.0.2.2\n192.0.2.3');
  assert.equal(asLines('192.0.2.1; 192.0.2; 192.0.2.3'), '192.0.2.1\n192.0.2\n192.0.2.3');
  assert.deepEqual([1, 2, 3].map(typedLines('# pests\n192.0.2.1, 192.0.2.2\n\n192.0.2.300')), [2, 2, 4]);
  assert.equal(typedLines('# pests\n192.0.2.300')(2), 2);
  for (const text of ['192.0.2.0,192.0.2.9\n198.51.100.0,198.51.100.9', 'src,dst\n192.0.2.1,192.0.2.2', '192.0.2.1,12:30:00', '# a\n::1']) {
    assert.equal(asLines(text), text);
  }
});

test('a recipe keeps the times that the user has chosen', async () => {
  const { recipes, sparing } = await vite.ssrLoadModule('/src/lib/recipes.ts');
  const times = (id, form, filled) => {
    const recipe = [...recipes(), ...recipes(true)].find((r) => r.id === id);
    const { start, end } = { ...form, ...sparing(recipe, form, filled).fill };
    return [start, end];
  };
  const [none, chosen, tomorrow] = [
    { start: '', end: '' },
    { start: '1h', end: '7d' },
    { start: 'tomorrow 9:00', end: '' },
  ];
  assert.deepEqual(times('mail', chosen, none), ['1h', '7d']);
  assert.deepEqual(times('attack', chosen, none), ['1h', '7d']);
  assert.deepEqual(times('unpaid', chosen, none), ['tomorrow 9:00', '7d']);
  assert.deepEqual(times('unpaid-now', tomorrow, tomorrow), ['', ''], 'the start was that of another recipe');
});

test("the end with which the block dialog begins is not the user's", async (t) => {
  t.mock.method(globalThis, 'setInterval', () => 0); // the page's clocks would keep the process alive
  globalThis.location = new URL('http://localhost/');
  globalThis.history = { replaceState() {} };
  globalThis.document = { addEventListener() {} };
  const { render } = await vite.ssrLoadModule('svelte/server');
  const { emptyForm } = await vite.ssrLoadModule('/src/lib/blockForm.ts');
  const { default: Recipes } = await vite.ssrLoadModule('/src/components/blockDialog/Recipes.svelte');
  const fitsARecipe = (end) => /checked/.test(render(Recipes, { props: { form: { ...emptyForm(undefined, 'abuse'), end } } }).body);
  assert.ok(fitsARecipe(''));
  assert.ok(!fitsARecipe('1d'), 'the recipe would keep that end');
});

test('a text from a node has no Go durations and no line breaks', async () => {
  const { readable } = await vite.ssrLoadModule('/src/lib/said.ts');
  assert.equal(readable('is 12000h0m0s\n\tnot "5m0s", but 5m0s\n'), 'is 500d not "5m0s", but 5m');
});

test('the Russian page names the cause for which the end of a packet is refused', async () => {
  const { own } = await vite.ssrLoadModule('/src/texts/own.ru.ts');
  const said = (code, message) => own.refusal({ code, errors: [{ location: 'query.src', value: 'web', message }] }, String);
  assert.match(said('invalid', 'not an IPv4 or IPv6 address, nor a VM'), /или имя машины/);
  assert.match(said('invalid', 'no address of this VM is known'), /неизвестны/);
  assert.match(said('ambiguous_name', ''), /несколько машин/);
});
