/**
 * Fetches the certificate of a host, as `ssh-keyscan -c` does. The ssh2 library cannot negotiate
 * certificates, so this runs the start of a key exchange (RFC 4253, RFC 5656) on its own connection.
 *
 * Nothing here is authenticated, and nothing needs to be: the certificate is signed by its authority,
 * and on the next connection the host must prove that it has the certified key.
 */
import { createECDH } from 'node:crypto';
import type { Duplex } from 'node:stream';
import { SshReader, strings, uint32 } from './ssh-wire.ts';

const IDENTIFICATION = 'SSH-2.0-RainStorm\r\n';
const KEXINIT = 20;
const KEX_ECDH_INIT = 30;
const KEX_ECDH_REPLY = 31;
const COOKIE_BYTES = 16;
/** For everything up to the certificate, which takes a few kilobytes. */
const RECEIVED_BYTES_MAX = 256 * 1024;

/** A valid Curve25519 public key. The shared secret is never used, so it need not be random. */
const BASE_POINT = Buffer.concat([Buffer.of(9)], 32);

/** The client's ephemeral public key for each key exchange method. */
const EPHEMERAL_KEYS: Readonly<Record<string, () => Buffer>> = {
  'curve25519-sha256': () => BASE_POINT,
  'curve25519-sha256@libssh.org': () => BASE_POINT,
  'ecdh-sha2-nistp256': () => createECDH('prime256v1').generateKeys(),
  'ecdh-sha2-nistp384': () => createECDH('secp384r1').generateKeys(),
  'ecdh-sha2-nistp521': () => createECDH('secp521r1').generateKeys(),
};

/**
 * The certificate for the first of `algorithms` that the server offers. Null if it offers none, or
 * closes the connection. Destroys `stream`.
 * @throws Error when the connection fails or the server does not speak SSH
 */
export async function scanCertificate(
  stream: Duplex,
  algorithms: readonly string[],
): Promise<Buffer | null> {
  stream.write(IDENTIFICATION);
  for await (const payload of payloads(stream)) {
    if (payload[0] === KEX_ECDH_REPLY) return new SshReader(payload.subarray(1)).string();
    if (payload[0] !== KEXINIT) continue;
    const offer = payload.subarray(1 + COOKIE_BYTES);
    const reader = new SshReader(offer);
    const [methods, hostKeys] = [reader.text().split(','), reader.text().split(',')];
    const method = Object.keys(EPHEMERAL_KEYS).find((name) => methods.includes(name));
    const algorithm = algorithms.find((name) => hostKeys.includes(name));
    if (method === undefined || algorithm === undefined) return null;
    // The ciphers are never used, so the server's own lists will do.
    const choice = [strings(method, algorithm), offer.subarray(reader.offset)];
    stream.write(packet(KEXINIT, Buffer.alloc(COOKIE_BYTES), ...choice));
    stream.write(packet(KEX_ECDH_INIT, strings(EPHEMERAL_KEYS[method]())));
  }
  return null;
}

function packet(type: number, ...fields: readonly Buffer[]): Buffer {
  const payload = Buffer.concat([Buffer.of(type), ...fields]);
  // At least four bytes, and the whole packet is a multiple of eight.
  const padding = 4 + (7 - (payload.length % 8));
  const length = uint32(1 + payload.length + padding);
  return Buffer.concat([length, Buffer.of(padding), payload, Buffer.alloc(padding)]);
}

/** The payloads of the unencrypted packets that follow the server's identification line. */
async function* payloads(stream: Duplex): AsyncGenerator<Buffer> {
  let received = Buffer.alloc(0);
  let offset: number | null = null;
  for await (const chunk of stream) {
    received = Buffer.concat([received, chunk]);
    if (received.length > RECEIVED_BYTES_MAX) throw new Error('its key exchange is too long');
    offset ??= received.toString('latin1').match(/^(?:[^\n]*\n)*?SSH-[^\n]*\n/)?.[0].length ?? null;
    while (offset !== null && offset + 5 <= received.length) {
      const end: number = offset + 4 + received.readUInt32BE(offset);
      if (end > received.length) break;
      yield received.subarray(offset + 5, end - received[offset + 4]);
      offset = end;
    }
  }
}
