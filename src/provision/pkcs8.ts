/** Converts PKCS#8 private keys, which the ssh2 library cannot read, to formats that it can. */
import { createPrivateKey, type KeyObject } from 'node:crypto';
import { strings, uint32 } from './ssh-wire.ts';

export function isPkcs8(text: Buffer): boolean {
  return text.includes('-----BEGIN PRIVATE KEY-----') || isEncrypted(text);
}

function isEncrypted(text: Buffer): boolean {
  return text.includes('-----BEGIN ENCRYPTED PRIVATE KEY-----');
}

/** @throws Error when the key is malformed, of another type, or encrypted with another passphrase */
export function fromPkcs8(text: Buffer, passphrase?: string): string | Buffer {
  if (isEncrypted(text) && passphrase === undefined) throw new Error('the key is encrypted');
  const key = createPrivateKey({ key: text, passphrase });
  if (key.asymmetricKeyType === 'ed25519') return openSshEd25519(key);
  return key.export({ type: key.asymmetricKeyType === 'ec' ? 'sec1' : 'pkcs1', format: 'pem' });
}

/** The unencrypted format of OpenSSH's PROTOCOL.key. */
function openSshEd25519(key: KeyObject): string {
  const { d = '', x = '' } = key.export({ format: 'jwk' });
  const [seed, point] = [d, x].map((field) => Buffer.from(field, 'base64url'));
  const publicKey = strings('ssh-ed25519', point);
  const checks = [uint32(0), uint32(0)];
  const secret = Buffer.concat([...checks, publicKey, strings(Buffer.concat([seed, point]), '')]);
  const padding = Buffer.of(1, 2, 3, 4, 5, 6, 7).subarray(0, (8 - (secret.length % 8)) % 8);
  const body = Buffer.concat([
    Buffer.from('openssh-key-v1\0'),
    strings('none', 'none', ''),
    uint32(1),
    strings(publicKey, Buffer.concat([secret, padding])),
  ]);
  const label = 'OPENSSH PRIVATE KEY-----';
  return `-----BEGIN ${label}\n${body.toString('base64')}\n-----END ${label}\n`;
}
