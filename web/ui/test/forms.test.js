// Tests of what forms do with the user's input.
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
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

test('the start of counting is no gap, unless a node has begun much later', async () => {
  const { splitGaps } = await vite.ssrLoadModule('/src/features/bills/gaps.ts');
  const began = (node, time) => `${node}: VM vm1: counting began at 2026-11-05T${time}:00Z`;
  const silent = 'n3: it did not answer in time';
  assert.deepEqual(splitGaps([began('n1', '10:02'), began('n2', '10:00'), silent]), { since: '2026-11-05T10:02:00Z', gaps: [silent] });
  assert.equal(splitGaps([began('n1', '10:00'), began('n2', '12:00')]).gaps.length, 2);
  assert.deepEqual(splitGaps([]), { since: '', gaps: [] });
});

test('the reasons for gaps are translated, and are those that nodes write', async () => {
  const { gapText, russianGaps } = await vite.ssrLoadModule('/src/features/bills/gaps.ts');
  const nested = 'n1: VM pve:100: it was not counted: it only watches, and touches no packet';
  assert.equal(gapText(nested, 'ru'), 'n1: машина pve:100: её трафик не учитывался: узел только наблюдает и не трогает пакеты');
  assert.equal(gapText(nested, 'en'), nested);
  assert.equal(gapText('n1: a new reason', 'ru'), 'n1: a new reason');

  const sources = (folder) =>
    readdirSync(new URL(`../../../${folder}`, import.meta.url), { recursive: true })
      .filter((name) => name.endsWith('.go') && !name.endsWith('_test.go'))
      .map((name) => readFileSync(new URL(`../../../${folder}/${name}`, import.meta.url), 'utf8'));
  const quota = sources('feature/quota').join('');
  const all = quota + ['fsm', 'enforce/restrict', 'internal/node/fanout'].flatMap(sources).join('');
  const english = russianGaps.map(([text]) => text);
  for (const words of english.flatMap((text) => text.replace(/^it (?=did)/, '').split('{}'))) {
    assert.ok(all.includes(words), `no node writes “${words}”`);
  }
  for (const [, words] of quota.matchAll(/MarkGap\([^"\n]*"([^"]*)"/g)) {
    assert.ok(
      english.some((text) => text.startsWith(words)),
      `“${words}” has no translation`,
    );
  }
});
