/** A certificate for tests of HTTPS. */
import { execFileSync, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { tmpDir } from './tmp-dir.ts';

export function whyNoOpenssl(): string | null {
  return spawnSync('openssl', ['version']).status === 0 ? null : 'openssl is not installed';
}

/** For `localhost`, with its key. */
export function selfSignedPem(t: ExecutionContext): Buffer {
  const dir = tmpDir(t);
  const [key, certificate] = [join(dir, 'key.pem'), join(dir, 'certificate.pem')];
  const newKey = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes'];
  const files = ['-keyout', key, '-out', certificate];
  execFileSync('openssl', ['req', '-x509', ...newKey, '-subj', '/CN=localhost', ...files], {
    stdio: 'ignore',
  });
  return Buffer.concat([readFileSync(certificate), readFileSync(key)]);
}
