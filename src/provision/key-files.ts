/** Private keys in files, and the public halves by which an agent's keys are recognised. */
import { readFile } from 'node:fs/promises';
import type { ParsedKey } from 'ssh2';
import { reasonOf } from '../core/index.ts';
import type { Secrets } from './credentials.ts';
import { fromPkcs8, isPkcs8 } from './pkcs8.ts';

export type PrivateKeyRead =
  | { readonly kind: 'key'; readonly key: ParsedKey }
  | { readonly kind: 'absent' }
  | { readonly kind: 'problem'; readonly says: string };

/** Reads the private key in the file `path`, and asks for its passphrase if it has one. */
export async function readPrivateKey(path: string, secrets: Secrets): Promise<PrivateKeyRead> {
  const problem = (says: string): PrivateKeyRead => ({ kind: 'problem', says: `${path}, ${says}` });
  let text: Buffer;
  try {
    text = await readFile(path);
  } catch (error) {
    const gone = error instanceof Error && 'code' in error && error.code === 'ENOENT';
    return gone ? { kind: 'absent' } : problem(`which cannot be read (${reasonOf(error)})`);
  }
  const plain = await parseKey(text);
  if (!(plain instanceof Error)) return usable(plain) ?? problem('which is a public key');
  if (!/encrypted/i.test(plain.message)) return problem('which contains no usable private key');
  const passphrase = await secrets.passphrase(path);
  if (passphrase === null) return problem('which needs a passphrase');
  const opened = await parseKey(text, passphrase);
  if (opened instanceof Error) return problem('for which the passphrase is wrong');
  return usable(opened) ?? problem('which is a public key');
}

function usable(key: ParsedKey): PrivateKeyRead | null {
  return key.isPrivateKey() ? { kind: 'key', key } : null;
}

/**
 * The public key of the key file `path` in its wire form, without any passphrase; null when neither
 * `path` nor `path.pub` tells it.
 */
export async function readPublicKey(path: string): Promise<Buffer | null> {
  for (const file of [`${path}.pub`, path]) {
    const text = await readFile(file).catch(() => null); // the next one may do
    const key = text === null ? null : await parseKey(text);
    if (key !== null && !(key instanceof Error)) return key.getPublicSSH();
  }
  return null;
}

async function parseKey(text: Buffer, passphrase?: string): Promise<ParsedKey | Error> {
  const { default: ssh2 } = await import('ssh2');
  try {
    const key = ssh2.utils.parseKey(isPkcs8(text) ? fromPkcs8(text, passphrase) : text, passphrase);
    return Array.isArray(key) ? key[0] : key;
  } catch (error) {
    return new Error(reasonOf(error));
  }
}
