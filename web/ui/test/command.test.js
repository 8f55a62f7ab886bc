import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { test } from 'node:test';
import { transformWithEsbuild } from 'vite';

const { code } = await transformWithEsbuild(await readFile('src/features/apps/command.ts', 'utf8'), 'command.ts');
const { joinWords, splitWords } = await import(`data:text/javascript,${encodeURIComponent(code)}`);
const byShell = (line) =>
  execFileSync('sh', ['-c', `printf '%s\\0' ${line}`], { encoding: 'utf8' })
    .split('\0')
    .slice(0, -1);

test('commands are split and quoted as by a shell', () => {
  for (const line of [' php  worker.php ', `sh -c 'echo $HOME && true'`, String.raw`a\ b "it's \"so\" \n" '' --x="1 2"3`]) {
    const words = byShell(line);
    assert.deepEqual(splitWords(line), words);
    assert.deepEqual(byShell(joinWords(words)), words);
  }
  for (const line of [`echo 'open`, 'a && b', 'echo "$HOME"', 'a > b', 'a\\']) assert.equal(splitWords(line), null, line);
});
