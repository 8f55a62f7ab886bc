// Tests of the page's logic without a browser: node --test test/
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { after, test } from 'node:test';
import { createServer } from 'vite';

globalThis.matchMedia = () => ({ matches: false, addEventListener() {} });
globalThis.addEventListener = () => {};
const vite = await createServer({
  appType: 'custom', logLevel: 'error', optimizeDeps: { noDiscovery: true }, server: { middlewareMode: true, hmr: false, ws: false, watch: null },
});
after(() => vite.close());

test('a time that is not understood never counts as an empty one', async (t) => {
  const { TypedTime } = await vite.ssrLoadModule('/src/lib/typedTime.svelte.ts');
  const { timesOf } = await vite.ssrLoadModule('/src/lib/blockForm.ts');
  const fetch = t.mock.method(globalThis, 'fetch', async () => Response.json({ problem: 'unreadable' }));
  const [start, end] = [new TypedTime({ at: '2027-01-05T09:00:30Z' }), new TypedTime()];
  assert.deepEqual(timesOf(start, end), { starts_at: '2027-01-05T09:00:30Z' });
  start.text = 'soon';
  assert.equal(timesOf(start, end), null, 'before the answer');
  await assert.rejects(start.resolve(), /not understood/);
  assert.equal(timesOf(start, end), null, 'after a refusal');
  fetch.mock.mockImplementation(() => Promise.reject(new Error('no route')));
  start.text = 'tomorrow';
  await assert.rejects(start.resolve(), /has not read/);
  assert.equal(timesOf(start, end), null, 'without an answer');
});

test('a block that is set again keeps its rate', async () => {
  const { ratesOf } = await vite.ssrLoadModule('/src/lib/blockForm.ts');
  assert.deepEqual(ratesOf({ kind: 'gate', rate: { packets_per_second: 500 } }), { gateRate: '500' });
  assert.deepEqual(ratesOf({ kind: 'limit', rate: { bits_per_second: 2_500_000 } }), { rate: '2500', rateUnit: 'kbit' });
});

test('only a request that can change something is uncertain without an answer', async (t) => {
  const { send } = await vite.ssrLoadModule('/src/lib/api.ts');
  t.mock.method(globalThis, 'fetch', async () => { throw new TypeError('the connection broke'); });
  for (const [path, retry] of [['/v1/search', 'reads'], ['/v1/policies/preview', 'reads'], ['/v1/blocks', 'twice']]) {
    await assert.rejects(send('POST', path, {}), { code: 'unreachable', retry }, path);
  }
});

test('no text is missing in Russian', async () => {
  const { en } = await vite.ssrLoadModule('/src/texts/en.ts');
  const { ru } = await vite.ssrLoadModule('/src/texts/ru.ts');
  const namesOf = (texts, prefix = '') => Object.entries(texts).flatMap(([k, v]) => (v?.constructor === Object ? namesOf(v, `${prefix}${k}.`) : prefix + k));
  const russian = new Set(namesOf(ru));
  assert.deepEqual(namesOf(en).filter((name) => name !== 'errors.own' && !russian.has(name)), []);
  const problems = await readFile(new URL('../../../httpapi/wire/problem.go', import.meta.url), 'utf8');
  const codes = [...problems.matchAll(/ Code = "(\w+)"/g)].map((m) => m[1]);
  assert.ok(codes.includes('not_found'));
  assert.deepEqual(codes.filter((code) => !ru.errors.codes[code]), []);
});

test('in CSV, text stays text', async () => {
  const { csv } = await vite.ssrLoadModule('/src/lib/csv.ts');
  assert.equal(csv([['=1+1', ' @x', 'a,"b"\n', -5, undefined]]), `\ufeff"'=1+1","' @x","a,""b""\n",-5,\r\n`);
});

test('vm9 comes before vm10', async () => {
  const { compareNames } = await vite.ssrLoadModule('/src/lib/text.ts');
  assert.deepEqual(['web1', 'vm10', 'vm9'].sort(compareNames), ['vm9', 'vm10', 'web1']);
});

test('the curves of uplinks are added up from their end', async () => {
  const { ofAllUplinks } = await vite.ssrLoadModule('/src/lib/traffic.ts');
  const uplinks = [{ curve: { in: [1, 2], out: [0, 0] } }, { curve: { in: [10], out: [1] } }];
  assert.deepEqual(ofAllUplinks({ uplinks, step: 2 }, 100), [[98, 100], [8, 96], [0, 8]]);
});

test('a headline says "online" only if that is the whole truth', async () => {
  const { headlineOf } = await vite.ssrLoadModule('/src/lib/verdict.ts');
  const mail = { vms: 1, target: {}, effect: { shape: 'ports', direction: 'out', ports: [{ protocol: 'tcp', from: 25 }] } };
  const gate = { vms: 1, target: {}, effect: { shape: 'gate', protects: true, direction: 'both' } };
  for (const [details, want] of [
    [{ state: 'online' }, 'Online.'],
    [{ state: 'online', vms: 2 }, '1 of 2 VMs is online.'],
    [{ state: 'stopped', running: 0, planned: [mail] }, 'The VM is switched off. A block is scheduled.'],
    [{ state: 'restricted' }, 'Partly blocked.'], // billing may not read the block
    [{ state: 'cut_off', running: 0 }, 'Cut off from the network. The VM is switched off.'],
    [{ state: 'restricted', active: [mail, mail] }, 'Partly blocked: outgoing mail is closed.'],
    [{ state: 'restricted', active: [gate] }, 'Online. Protection is on: new connections are limited.'],
    [{ state: 'restricted', active: [gate, mail] }, 'Partly blocked: outgoing mail is closed. Protection is on: new connections are limited.'],
    [{ state: 'online', planned: [gate] }, 'Online. Protection is scheduled.'],
    [{ state: 'restricted', vms: 3, active: [mail] }, 'Partly blocked: outgoing mail is closed for 1 of 3 VMs.'],
    [{ state: 'restricted', vms: 3, active: [mail, mail] }, 'Partly blocked: outgoing mail is closed for one or more VMs.'],
  ]) assert.equal(headlineOf({ vms: 1, running: 1, active: [], planned: [], ...details }, 'vm'), want);
  assert.equal(headlineOf({ state: 'stopped', vms: 1, running: 0, active: [], planned: [] }, 'goneVM'), 'The VM is on no node.');
});

test('only what needs a person is listed, and a seen line returns when it gets worse', async () => {
  const { linesOf, markOf } = await vite.ssrLoadModule('/src/lib/needs.ts');
  const lines = (peak) => linesOf({
    problems: [{ code: 'reports_waiting', text: 'reports: 2' }, { code: 'reports_waiting', text: 'reports: 3' }, { code: 'report_urgent', text: 'notices: 1' }],
    incidents: [{ id: 'stopped', peak, blocked: true }, { id: 'open', peak }], claims: [{ id: 'stopped', at: '2026-01-01T00:00:00Z' }], due: [],
  });
  assert.deepEqual(lines(100).map((l) => l.key), ['report_urgent', 'incident:open', 'reports_waiting', 'fixed:stopped']);
  assert.equal(lines(100)[2].count, 5);
  assert.ok(markOf(lines(110)[1], lines(100)));
  assert.ok(!markOf(lines(200)[1], lines(100)));
  const flood = (state) =>
    linesOf({ problems: [], incidents: [{ id: 'flood', peak: 100, gated: true, gate_effect: state && { state } }], claims: [], due: [] });
  assert.ok(!markOf(flood('idle')[0], flood('holds')));
  const urgent = ['holds', 'paused', 'partial', 'idle', undefined].map((state) => flood(state)[0].urgent);
  assert.deepEqual(urgent, [false, false, true, true, true]);
});

test('a running attack comes first, also if it waits for approval, until a gate holds it back', async () => {
  const { linesOf } = await vite.ssrLoadModule('/src/lib/needs.ts');
  const lines = linesOf({
    problems: [{ node: 'n', code: 'cpu', severity: 'warning' }, { node: 'n', code: 'disk', severity: 'critical' }], claims: [], due: [],
    incidents: [
      { id: 'gated', kind: 'udp_flood', gate_effect: { state: 'holds' } }, { id: 'spam', kind: 'mail' }, { id: 'flood', kind: 'syn_flood' },
      { id: 'waits', kind: 'udp_flood' }, { id: 'waits-gated', kind: 'udp_flood', gate_effect: { state: 'holds' } },
    ],
    proposals: [
      { incident: 'case', kind: 'report_mail' }, { incident: 'quota', kind: 'traffic_day' },
      { incident: 'waits-gated', kind: 'udp_flood' }, { incident: 'waits', kind: 'udp_flood' },
    ],
  });
  assert.deepEqual(lines.map((l) => l.key.split(':').at(-1)), ['waits', 'flood', 'spam', 'disk', 'case', 'quota', 'waits-gated', 'gated', 'cpu']);
});

test('nothing new is hidden by an old mark, or by the word of a customer', async () => {
  const { linesOf, markOf } = await vite.ssrLoadModule('/src/lib/needs.ts');
  const nothing = { problems: [], incidents: [], claims: [], due: [] };
  const line = (code, count, since) => linesOf({ ...nothing, problems: [{ code, text: `reports: ${count}`, since }] })[0];
  const marks = ['reports_waiting', 'node_silent'].map((code) => ({ ...line(code, 3), at: '2026-01-02' }));
  for (const code of ['reports_waiting', 'node_silent']) {
    assert.ok(markOf(line(code, 3, '2026-01-01'), marks));
    assert.ok(!markOf(line(code, 3, '2026-01-03'), marks));
  }
  assert.ok(!markOf(line('reports_waiting', 2, '2026-01-01'), marks));
  const flood = linesOf({ ...nothing, incidents: [{ id: 'flood', peak: 1 }], claims: [{ incident: 'flood' }] });
  assert.deepEqual(flood.map((l) => l.kind), ['incident', 'fixed']);
});

test('the end of a block is not told while its policy renews it', async () => {
  const { isRenewed } = await vite.ssrLoadModule('/src/lib/restriction.ts');
  const block = { id: 'b1', state: 'active', ends_at: '2026-01-01T10:00:00Z' };
  const acting = [{ blocks: ['b1'], until: '2026-01-01T11:00:00+01:00' }];
  assert.ok(isRenewed(block, acting));
  assert.ok(!isRenewed(block, []));
  const ofNetwork = [{ incident: 'i1', network: '192.0.2.0/24', until: block.ends_at }];
  assert.ok(isRenewed({ ...block, note: 'incident i1: attack on a whole network, by policy p' }, ofNetwork));
  assert.ok(!isRenewed(block, ofNetwork));
  for (const change of [{ id: 'b2' }, { ends_at: '2026-01-02T10:00:00Z' }, { ends_at: undefined }]) assert.ok(!isRenewed({ ...block, ...change }, acting));
});

test('the option to spare private traffic reaches requests, recipes and steps', async () => {
  const { emptyForm, requestOf } = await vite.ssrLoadModule('/src/lib/blockForm.ts');
  const { ownRecipe, recipeOf } = await vite.ssrLoadModule('/src/lib/recipes.ts');
  Object.assign(globalThis, { location: { pathname: '/', search: '' }, history: { replaceState() {} }, document: { addEventListener() {} } }); // for the router
  const { formOf, stepOf } = await vite.ssrLoadModule('/src/lib/policies.ts');
  const form = { ...emptyForm({ vm: 'web' }, 'abuse'), kind: 'ports', ports: 'smtp', publicOnly: true };
  assert.ok(requestOf(form, {}).public_only);
  for (const change of [{ kind: 'drop' }, { target: { prefix: '192.0.2.7' } }]) assert.ok(!requestOf({ ...form, ...change }, {}).public_only);
  assert.ok(ownRecipe(recipeOf('mail', form)).fill.publicOnly);
  const newOnly = requestOf({ ...form, kind: 'drop', target: { list: 'feed' }, newOnly: true }, {});
  assert.deepEqual([newOnly.new_only, newOnly.direction], [true, 'out']);
  assert.ok(!requestOf({ ...form, newOnly: true }, {}).new_only);
  const step = { kind: 'abused', public_only: true };
  assert.deepEqual(stepOf(formOf(step), true), step);
  const rate = { packets_per_second: 500 };
  assert.deepEqual(stepOf({ ...formOf({ kind: 'limit', rate }), kind: 'gate' }, true), { kind: 'gate' });
  assert.deepEqual(stepOf(formOf({ kind: 'gate', rate }), true), { kind: 'gate', rate });
});

test('saving a rule keeps the names of its accounts whole', async () => {
  const { editedNames } = await vite.ssrLoadModule('/src/lib/notify.ts');
  assert.deepEqual(editedNames('Acme, Ltd', ['Acme, Ltd']), ['Acme, Ltd']);
  assert.deepEqual(editedNames('Acme Ltd, a b', ['Acme Ltd']), ['Acme Ltd', 'a', 'b']);
});

test('an audit row says what happened to an object, and guesses nothing', async () => {
  const { actionText, subjectOf } = await vite.ssrLoadModule('/src/lib/audit.ts');
  const put = (object, before, after) => ({ action: 'object.put', object, before, after });
  const open = { data: '{"vm":"v1","name":"web","kind":"mail"}' };
  assert.equal(actionText(put('incident/i1', undefined, open)), 'Open incident');
  assert.equal(actionText(put('incident/i1', open, open)), 'Update incident');
  assert.equal(actionText(put('incident/i1', open, { data: '{"ended":"2027-01-05T09:00:00Z"}' })), 'Close incident');
  assert.equal(actionText(put('incident/i1')), 'Save incident', 'an auditor does not get the content');
  assert.equal(actionText(put('download/backup', open, open)), 'Download backup');
  assert.equal(actionText(put('reminder/x', undefined, { data: '\x01' })), 'Create reminder');
  assert.equal(actionText({ action: 'object.delete', object: 'policy/spam' }), 'Delete policy');
  assert.deepEqual(subjectOf(put('incident/i1', undefined, open)), { target: { vm: 'v1' }, name: 'web', text: 'Spam' });
  assert.deepEqual(subjectOf(put('quota/account:822b33ad', { data: '{"account":"acme"}' })).target, { account: 'acme' });
});

test('each action of the audit log has a name', async () => {
  const { actions } = await vite.ssrLoadModule('/src/texts/audit.ts');
  const source = await readFile(new URL('../../../fsm/event.go', import.meta.url), 'utf8');
  const codes = [...source.matchAll(/\{Event\w+, "([\w.]+)"\}/g)].map((m) => m[1]);
  assert.deepEqual(codes.filter((code) => !actions[code]), ['object.put', 'object.delete']);
});

test('a VM that has only the defaults of the fleet looks healthy', async () => {
  const { headlineOf, lookOf } = await vite.ssrLoadModule('/src/lib/verdict.ts');
  const mail = { source: 'all_vms', target: {}, vms: 1, effect: { shape: 'ports', direction: 'out', ports: [{ protocol: 'tcp', from: 25 }] } };
  const gate = { vms: 1, target: {}, effect: { shape: 'gate', protects: true, direction: 'both' } };
  const details = { state: 'restricted', vms: 1, running: 1, active: [mail], planned: [] };
  assert.equal(headlineOf(details, 'vm'), 'Online. On all VMs: outgoing mail is closed.');
  assert.equal(lookOf(details, false), 'ok');
  assert.equal(lookOf(details, true), 'warn', 'it has blocks that the user may not read');
  assert.equal(lookOf({ ...details, running: 0 }, false), '');
  assert.equal(lookOf({ ...details, active: [mail, { ...mail, source: 'block' }] }, false), 'warn');
});

test('an age has one unit, and a time to come counts seconds only in its last minute', async () => {
  const { distance } = await vite.ssrLoadModule('/src/lib/time.ts');
  const said = (seconds) => distance(seconds * 1000, ['d', 'h', 'min', 's', 'ms']);
  assert.deepEqual([-2.4, -59, -59.6, -368, -3599, -7190, -47 * 3600].map(said), ['2 s', '59 s', '1 min', '6 min', '59 min', '1 h', '1 d']);
  assert.deepEqual([59, 368, 7190, 47 * 3600, 200 * 3600].map(said), ['59 s', '6 min', '1 h 59 min', '1 d 23 h', '8 d']);
});

test('the note of a policy shows the present name of its kind', async () => {
  const { noteText } = await vite.ssrLoadModule('/src/lib/note.ts');
  assert.equal(noteText('incident i1: mass mailing, by policy p'), 'incident i1: Spam, by policy p');
  for (const note of ['incident i1: a newer kind, by policy p', 'mass mailing']) assert.equal(noteText(note), note);
});

test('the export of a period of the audit has the bans', async () => {
  const { exportQuery } = await vite.ssrLoadModule('/src/lib/audit.ts');
  assert.equal(exportQuery({ action: '', since: '' }, false), '');
  assert.equal(exportQuery({ action: '', since: 'a', until: 'b' }, false), '?since=a&until=b');
  assert.equal(exportQuery({ action: 'block', since: 'a' }, false), '?action=block&since=a&ban=false');
  assert.equal(exportQuery({ action: 'block' }, true), '?action=block');
});

test('the audit finds refused logins by the actor that its table shows', async () => {
  const { actorFilter } = await vite.ssrLoadModule('/src/lib/audit.ts');
  assert.deepEqual(['Аноним', 'anonymous', 'Ann'].map(actorFilter), ['anonymous', 'anonymous', 'Ann']);
});
