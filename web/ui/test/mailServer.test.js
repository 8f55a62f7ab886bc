import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { test } from 'node:test';
import { transformWithEsbuild } from 'vite';

const { code } = await transformWithEsbuild(await readFile('src/components/notify/mailServer.ts', 'utf8'), 'mailServer.ts');
const { invalidField, mailServerOf, mailURL, noMailServer } = await import(`data:text/javascript,${encodeURIComponent(code)}`);
const server = (fields) => ({ ...noMailServer(), host: 'mail.example.com', ...fields });

test('any password survives the URL of a mail server', () => {
  for (const password of ['a/b', 'a?b#c', '100%', '%2F', 'a@b:c', ' spaces ', 'пароль', `"\\[]'+&=`]) {
    const s = server({ user: 'noc@example.com', password, port: '2525' });
    const url = new URL(mailURL(s));
    assert.deepEqual([url.host, decodeURIComponent(url.password)], ['mail.example.com:2525', password]);
    assert.deepEqual(mailServerOf(mailURL(s)), s);
  }
});

test('the URL of a mail server has only what was given', () => {
  for (const [fields, url] of [
    [{ scheme: 'smtp+plain' }, 'smtp+plain://mail.example.com'],
    [{ scheme: 'smtps', user: ' ann ' }, 'smtps://ann@mail.example.com'],
    [{ host: ' mail:2525 ' }, 'smtp://mail:2525'],
    [{ host: '2001:db8::25', port: '25' }, 'smtp://[2001:db8::25]:25'],
    [{ host: '::1' }, 'smtp://[::1]'],
    [{ host: '[::1]:25' }, 'smtp://[::1]:25'],
  ]) {
    assert.equal(invalidField(server(fields)), undefined);
    assert.equal(mailURL(server(fields)), url);
  }
});

test('the wrong field of a mail server is named', () => {
  for (const [fields, field] of [
    [{ host: '' }, 'host'],
    [{ host: 'smtp://ann:secret@mail' }, 'host'],
    [{ port: 'smtp' }, 'port'],
    [{ port: '65536' }, 'port'],
    [{ host: 'mail:25', port: '587' }, 'port'],
    [{ password: 'secret' }, 'user'],
  ])
    assert.equal(invalidField(server(fields)), field);
});

test('a URL with more than the fields stays a URL', () => {
  for (const url of ['smtp://ann:xxxxx@mail?xxxxx', 'smpp://ann:xxxxx@sms', 'smtp://%FF@mail']) assert.equal(mailServerOf(url), null);
});
