import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { test } from 'node:test';
import { transformWithEsbuild } from 'vite';

test('pasted variables are read as --env-file reads them', async () => {
  const { code } = await transformWithEsbuild(await readFile('src/features/apps/variables.ts', 'utf8'), 'variables.ts');
  const { readVariables } = await import(`data:text/javascript,${encodeURIComponent(code)}`);
  const examples = JSON.parse(await readFile('../../feature/apps/internal/cli/testdata/env_files.json', 'utf8'));
  for (const { text, variables = {}, bad } of examples) assert.deepEqual(readVariables(text), { variables, bad }, text);
});
