/** Decides whether the key that a host shows is the one that it should have. */
import { readFile } from 'node:fs/promises';
import type { ServerHostKeyAlgorithm } from 'ssh2';
import { type Fault, fault, reasonOf } from '../core/index.ts';
import type { Destination } from './destination.ts';
import {
  CERTIFICATE_SUFFIX,
  type HostCertificate,
  readHostCertificate,
} from './host-certificate.ts';
import {
  certificateProblem,
  fingerprintOf,
  judgeHostKey,
  type KnownHost,
  keyTypeOf,
  knownKeyTypes,
  parseKnownHosts,
} from './known-hosts.ts';

const SSH_PORT = 22;

/** Ways to prove a key, by the type of the key; the order is that of preference. */
const algorithms: Readonly<Record<string, readonly ServerHostKeyAlgorithm[]>> = {
  'ssh-ed25519': ['ssh-ed25519'],
  'ecdsa-sha2-nistp256': ['ecdsa-sha2-nistp256'],
  'ecdsa-sha2-nistp384': ['ecdsa-sha2-nistp384'],
  'ecdsa-sha2-nistp521': ['ecdsa-sha2-nistp521'],
  'ssh-rsa': ['rsa-sha2-512', 'rsa-sha2-256'],
};

export const CERTIFICATE_ALGORITHMS: readonly string[] = Object.values(algorithms)
  .flat()
  .map((name) => `${name}${CERTIFICATE_SUFFIX}`);

/** The verdict on the certificate of a host. As in OpenSSH, an invalid one leaves its plain key. */
export type Certified =
  | { readonly kind: 'none' }
  | { readonly kind: 'valid'; readonly key: Buffer }
  | { readonly kind: 'invalid'; readonly reason: string };

export const NOT_CERTIFIED: Certified = { kind: 'none' };

/** The known keys of all hosts. */
export class HostTrust {
  readonly #entries: readonly KnownHost[];
  readonly #files: readonly string[];

  constructor(entries: readonly KnownHost[], files: readonly string[]) {
    this.#entries = entries;
    this.#files = files;
  }

  /**
   * Reads the `known_hosts` files `paths`; one that does not exist knows nobody.
   * @throws KNOWN_HOSTS_UNREADABLE
   */
  static async read(paths: readonly string[]): Promise<HostTrust> {
    const entries: KnownHost[] = [];
    for (const path of paths) {
      const text = await readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) => {
        if (error.code === 'ENOENT') return '';
        throw fault('KNOWN_HOSTS_UNREADABLE', { path, reason: reasonOf(error) }, error);
      });
      entries.push(...parseKnownHosts(text, path));
    }
    return new HostTrust(entries, paths);
  }

  /** Whether a certificate authority is trusted for the host, so that its certificate matters. */
  hasAuthority(destination: Destination): boolean {
    return (
      destination.fingerprint === null && this.#marked('@cert-authority', destination).length > 0
    );
  }

  /**
   * Judges the certificate that the host has presented.
   * @throws HOST_KEY_REVOKED when it or its authority is revoked
   */
  judgeCertificate(destination: Destination, bytes: Uint8Array, wallMs: number): Certified {
    let certificate: HostCertificate;
    try {
      certificate = readHostCertificate(bytes);
    } catch (error) {
      return { kind: 'invalid', reason: reasonOf(error) };
    }
    const { key, authority } = certificate;
    const isSigner = (entry: KnownHost): boolean => authority.equals(entry.key);
    const revoked = this.#marked('@revoked', destination).find(
      (entry) => isSigner(entry) || Buffer.compare(entry.key, bytes) === 0,
    );
    if (revoked !== undefined) {
      const { place } = revoked;
      throw fault('HOST_KEY_REVOKED', { host: destination.name, shown: fingerprintOf(key), place });
    }
    const reason = this.#marked('@cert-authority', destination).some(isSigner)
      ? certificateProblem(certificate, destination.principal, wallMs)
      : `its authority ${fingerprintOf(authority)} is not trusted for this host`;
    return reason === null ? { kind: 'valid', key } : { kind: 'invalid', reason };
  }

  /** As in OpenSSH, a line without a port also applies to other ports. */
  #marked(marker: KnownHost['marker'], { keyName, principal }: Destination): KnownHost[] {
    return this.#entries.filter(
      (entry) => entry.marker === marker && (entry.matches(keyName) || entry.matches(principal)),
    );
  }

  /**
   * The groups of algorithms to be asked for, one connection after the other until a key is trusted:
   * a host shows one key only, and must not seem strange because it has shown another one than the
   * one that is known. One group unless a fingerprint is pinned, which does not tell its type.
   */
  algorithmsFor(
    { keyName, principal, fingerprint }: Destination,
    certified = NOT_CERTIFIED,
  ): ServerHostKeyAlgorithm[][] {
    if (fingerprint !== null) return Object.values(algorithms).map((each) => [...each]);
    if (certified.kind === 'valid') return [[...algorithms[keyTypeOf(certified.key)]]];
    const types = knownKeyTypes(this.#entries, keyName);
    const known = types.flatMap((type) => algorithms[type] ?? []);
    if (known.length > 0) return [known];
    const preferred = [...knownKeyTypes(this.#entries, principal), ...Object.keys(algorithms)];
    return [[...new Set(preferred)].flatMap((type) => algorithms[type] ?? [])];
  }

  /** Null when `key` is the key of `host`; otherwise why it is refused. */
  problemOf(destination: Destination, key: Uint8Array, certified = NOT_CERTIFIED): Fault | null {
    const { name, keyName, principal, fingerprint } = destination;
    const shown = fingerprintOf(key);
    const type = keyTypeOf(key);
    if (fingerprint !== null) {
      if (shown === fingerprint) return null;
      return fault('HOST_KEY_CHANGED', { host: name, shown, type, place: 'the hosts file' });
    }
    const verdicts = [keyName, principal].map((each) => judgeHostKey(this.#entries, each, key));
    const revoked = verdicts.find((each) => each.kind === 'revoked');
    if (revoked !== undefined) {
      return fault('HOST_KEY_REVOKED', { host: name, shown, place: revoked.place });
    }
    if (certified.kind === 'valid' && certified.key.equals(key)) return null;
    const [verdict, withoutPort] = verdicts;
    if (verdict.kind === 'known') return null;
    if (verdict.kind === 'changed') {
      return fault('HOST_KEY_CHANGED', { host: name, shown, type, place: verdict.place });
    }
    if (withoutPort.kind === 'known') return null;
    if (certified.kind === 'invalid') {
      return fault('HOST_CERTIFICATE_INVALID', { host: name, shown, reason: certified.reason });
    }
    const add = howToAdd(destination, this.#files[0] ?? 'known_hosts');
    return fault('HOST_KEY_UNKNOWN', { host: name, shown, type, add });
  }
}

/** The command that adds the key of a host to the known ones. */
function howToAdd({ host, port, name, proxy }: Destination, file: string): string {
  // ssh-keyscan does not go through other hosts
  if (proxy.kind !== 'none') return `ssh ${name}`;
  return `ssh-keyscan ${port === SSH_PORT ? host : `-p ${port} ${host}`} >> ${file}`;
}
