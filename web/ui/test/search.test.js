// Tests of searches, and of the names that they find.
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

test('a search matches the beginnings of words, and whole numbers', async () => {
  const { hasWords, rowText, typedWords } = await vite.ssrLoadModule('/src/lib/words.ts');
  const row = rowText(['“Ёлка (Ltd)” web10', false, '192.0.2.70', 'planned']);
  for (const search of ['елка WEB', '“Ёлка (Ltd)”', '192.0.2.', '10']) assert.ok(hasWords(typedWords(search))(row), search);
  for (const search of ['web1', '192.0.2.7', 'ann', 'web other', '.*']) assert.ok(!hasWords(typedWords(search))(row), search);
});

test('names of actions find their records, in both languages', async () => {
  const { language } = await vite.ssrLoadModule('/src/lib/i18n.svelte.ts');
  const { actionNames } = await vite.ssrLoadModule('/src/lib/audit.ts');
  const { termsOf } = await vite.ssrLoadModule('/src/lib/auditSearch.ts');
  for (language.lang of ['ru', 'en']) {
    for (const { name, code, age } of actionNames().filter((_, i) => i % 11 === 0)) {
      const wanted = [`action=${code}`, `action=${code}+${age}`];
      const terms = termsOf(name.toUpperCase()).split('\n');
      assert.ok(terms.length === 1 && terms[0].split('\t').some((a) => wanted.includes(a)), `${name}: ${terms}`);
    }
  }
  assert.equal(termsOf('Ann delete user'), 'Ann\ndelete user\taction=user.delete');
  assert.match(termsOf('rotate'), /action=token.rotate/);
  assert.ok(encodeURIComponent(termsOf('a a c c s s r r n n t t')).length < 12_000);
});

test('root has one name, which nobody else has', async () => {
  const { who } = await vite.ssrLoadModule('/src/lib/who.ts');
  const { readable } = await vite.ssrLoadModule('/src/lib/said.ts');
  assert.deepEqual(['unix:0', 'user:root', 'user:ann'].map(who), ['root', 'user:root', 'ann']);
  assert.equal(readable('by unix:0, not unix:1000'), 'by root, not unix:1000');
});

test('advice on the page of billing names its buttons', async () => {
  const { withButtons } = await vite.ssrLoadModule('/src/features/billing/buttons.ts');
  for (const [advice, want] of [
    ['an admin runs: palisade billing admit unix:0; more', 'an admin presses “Admit”; more'],
    ['VM, run: palisade billing rebind 17. Then', 'VM, press “Rebind” at service 17. Then'],
    ['run palisade billing admit, or raise the limit with palisade account limit.', 'press “Admit”, or raise the limit below.'],
    ['or run palisade billing forget for a caller', 'or press “Forget” for a caller'],
    ['detach it with palisade billing rebind SERVICE.', 'detach it with “Rebind”.'],
  ]) {
    assert.equal(withButtons(advice), want);
  }
});
