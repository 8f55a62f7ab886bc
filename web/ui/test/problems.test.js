// Tests of how problems are grouped, and where they lead.
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { createServer } from 'vite';

globalThis.matchMedia = () => ({ matches: false, addEventListener() {} });
globalThis.addEventListener = () => {};
globalThis.location = { pathname: '/', search: '' };
globalThis.history = { replaceState() {} };
globalThis.document = { addEventListener() {} };
const vite = await createServer({
  appType: 'custom',
  logLevel: 'error',
  optimizeDeps: { noDiscovery: true },
  server: { middlewareMode: true, hmr: false, ws: false, watch: null },
});
after(() => vite.close());
const { groupProblems } = await vite.ssrLoadModule('/src/lib/problems.ts');
const { codes, linkOf, splitTexts } = await vite.ssrLoadModule('/src/lib/problemCodes.ts');

const on = (code, ...nodes) => nodes.map((node) => ({ code, node, severity: 'warning', since: '2026-01-01', text: '' }));

test('each problem leads to a page that exists', async (t) => {
  t.mock.method(globalThis, 'setInterval', () => 0); // the pages' clocks would keep the process alive
  const { places } = await vite.ssrLoadModule('/src/lib/pages.ts');
  assert.ok(codes.size > 100);
  for (const [code, { view, fleet }] of codes) {
    assert.ok(view === '/nodes/ID' ? !fleet : places.some((p) => p.to === view), `${code} leads to ${view}`);
  }
  const link = (...args) => linkOf(groupProblems(on(...args))[0]);
  assert.equal(link('service_unbound', 'a'), '/billing');
  assert.equal(link('backup_failing', 'a', 'b'), '/backups?problem=backup_failing');
  assert.equal(link('disk_full', 'a'), '/nodes/a');
  assert.equal(link('disk_full', 'a', 'b'), '/nodes');
  assert.equal(link('of_a_newer_node', 'a'), '/nodes/a');
});

test('a problem has one line, which returns when another node gets it', async () => {
  const { linesOf, markOf } = await vite.ssrLoadModule('/src/lib/needs.ts');
  const lines = (...nodes) =>
    linesOf({ incidents: [], claims: [], due: [], problems: [...on('watch_only', ...nodes), ...on('disk_full', ...nodes)] });
  const [line, ...others] = lines('a', 'b');
  assert.deepEqual([line.group.code, others], ['disk_full', []]);
  const marks = [{ key: line.key, level: line.level, at: '2026-01-02' }];
  assert.ok(markOf(lines('a')[0], marks));
  assert.ok(!markOf(lines('a', 'b', 'c')[0], marks));
});

test('the advice is shown once, and no finding is lost', () => {
  const split = (...texts) => splitTexts({ reports: texts.map((text, i) => ({ node: `n${i}`, text })) });
  assert.deepEqual(split('full. Oh. Look. Delete.', 'slow. Look. Delete.', 'slow. Look. Delete.'), {
    findings: [
      { nodes: ['n0'], text: 'full. Oh.' },
      { nodes: ['n1', 'n2'], text: 'slow.' },
    ],
    advice: 'Look. Delete.',
  });
  assert.deepEqual(split('no answer'), { findings: [{ nodes: ['n0'], text: 'no answer' }], advice: '' });
});

test('a fleet is new for a week after its first node has joined', async () => {
  const { isNewFleet } = await vite.ssrLoadModule('/src/lib/newFleet.ts');
  const joined = (days) => ({ joined_at: new Date(Date.now() - days * 86_400_000).toISOString() });
  assert.ok(isNewFleet([joined(6), joined(0)]));
  assert.ok(!isNewFleet([joined(8), joined(0)]));
  assert.ok(!isNewFleet([{}]));
});
