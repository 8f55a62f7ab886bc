// Tests that the page says each thing once.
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

test('abuse and the case that reports it share a line', async () => {
  const { linesOf, markOf } = await vite.ssrLoadModule('/src/lib/needs.ts');
  const measured = (vm, kind) => ({ id: `${vm}/${kind}`, vm, kind, peak: 100 });
  const reported = (vm, kind, last_report = '2026-01-01') => ({ ...measured(vm, `report_${kind}`), case: { last_report } });
  const lines = (incidents, ...proposed) =>
    linesOf({ problems: [], claims: [], due: [], incidents, proposals: proposed.map(({ id, vm, kind }) => ({ incident: id, vm, kind })) });
  const summary = (...args) => lines(...args).map((l) => [l.key, ...(l.related ?? []).map((r) => r.id), l.urgent].join(' '));
  const [spam, report] = [measured('a', 'mail'), reported('a', 'mail')];

  assert.deepEqual(summary([report, spam]), ['incident:a/mail a/report_mail true']);
  assert.deepEqual(summary([report, spam], report, spam), ['proposal:a/mail a/report_mail true']);
  assert.deepEqual(summary([report, spam], report), ['proposal:a/report_mail a/mail true']);
  assert.deepEqual(summary([report, { ...spam, blocked: true }]), ['incident:a/report_mail false']);
  assert.equal(lines([reported('a', 'flood'), measured('a', 'udp_flood_out')]).length, 1);
  assert.equal(
    lines([spam, reported('b', 'mail'), reported('a', 'phishing'), reported('a', 'flood'), measured('a', 'udp_flood')]).length,
    5,
  );

  const marks = lines([report, spam]);
  assert.ok(markOf(lines([report, spam])[0], marks));
  assert.ok(!markOf(lines([reported('a', 'mail', '2026-01-02'), spam])[0], marks), 'a new report brings the line back');
});

test('a message replaces the earlier one about the same thing', async (t) => {
  t.mock.method(globalThis, 'setInterval', () => 0); // the page's clock would keep the process alive
  const { ui } = await vite.ssrLoadModule('/src/lib/ui.svelte.ts');
  t.mock.method(globalThis, 'setTimeout', () => 0);
  const block = (id, vm) => ({ id, target: { vm } });
  ui.say('Saved.');
  ui.showOutcome({ blocks: [block('b1', 'web')] });
  ui.showOutcome({ blocks: [block('b2', 'web')] });
  const shown = [
    ui.showOutcome({ blocks: [block('b3', 'db')] }),
    ui.showOutcome({ blocks: [block('b1', 'web'), block('b2', 'web')], subject: { target: { vm: 'web' } } }),
    ui.say('Saved.'),
  ];
  assert.deepEqual(ui.toasts, shown);
  const last = ui.say('Saved.');
  assert.deepEqual(ui.toasts, [...shown.slice(0, 2), last]);
});
