import { base64urlnopad, bech32 } from '@scure/base';
import { FormError } from '../../lib/api';
import { backupTexts } from './texts';

/** Makes an age key pair in the browser, so that no node ever sees the secret key. The file has the format of age-keygen. */
export async function generateKey(): Promise<{ recipient: string; file: string }> {
  const pair = (await crypto.subtle.generateKey('X25519', true, ['deriveBits'])) as CryptoKeyPair;
  const { x, d } = await crypto.subtle.exportKey('jwk', pair.privateKey);
  const encode = (prefix: string, key: string) => bech32.encodeFromBytes(prefix, base64urlnopad.decode(key));
  const recipient = encode('age', x!);
  return { recipient, file: `# public key: ${recipient}\n${encode('age-secret-key-', d!).toUpperCase()}\n` };
}

/** Returns the public keys in a text. It refuses anything else, so that a pasted secret key is never sent. */
export function parseRecipients(text: string): string[] {
  if (/AGE-SECRET-KEY-/i.test(text)) throw new FormError(backupTexts().secretPasted, 'recipients');
  const keys = text.split(/[\s,]+/).filter(Boolean);
  if (!keys.length || keys.some((key) => !key.startsWith('age1'))) throw new FormError(backupTexts().badKey, 'recipients');
  return keys;
}
