import { execFileSync, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { download } from '../../../src/connectors/http/download.ts';
import { sourceOptions } from '../../../src/connectors/http/options.ts';
import { silentLog, systemClock } from '../../../src/core/index.ts';
import type { SourceSpec } from '../../../src/job/index.ts';
import { Receiver } from './receiver.ts';

export const COPY = `import rainstorm
records = rainstorm.jsonl()

@records.filter
def keep(record):
    return True

records.run()
`;

export async function startReceiver(t: ExecutionContext): Promise<Receiver> {
  const receiver = await new Receiver().start();
  t.teardown(() => receiver.stop());
  return receiver;
}

/** A port of loopback that was free a moment ago. */
export async function freePort(): Promise<number> {
  const receiver = await new Receiver().start();
  await receiver.stop();
  return receiver.port;
}

export const opensslMissing =
  spawnSync('openssl', ['version']).status === 0 ? null : 'openssl is not installed';

/** Writes a self-signed certificate for 127.0.0.1 and its key into `dir`, and returns their paths. */
export function makeCertificate(dir: string): { readonly cert: string; readonly key: string } {
  const [cert, key] = [join(dir, 'cert.pem'), join(dir, 'key.pem')];
  const subject = ['-subj', '/CN=test', '-addext', 'subjectAltName=IP:127.0.0.1'];
  const curve = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes'];
  execFileSync('openssl', ['req', '-x509', ...curve, ...subject, '-keyout', key, '-out', cert], {
    stdio: 'ignore',
  });
  return { cert, key };
}

export interface Settings {
  readonly options?: object;
  readonly detectsFormat?: boolean;
  readonly spec?: Partial<SourceSpec>;
  readonly env?: Readonly<Record<string, string>>;
}

/** The context of a CSV source, for calling the connector without a job. It has only the variables in `env`. */
export function contextOf(t: ExecutionContext, url: string, { options, spec, env = {} }: Settings) {
  const stop = new AbortController();
  t.teardown(() => stop.abort());
  const notes: string[] = [];
  return {
    ...{ url, env, notes, id: 'id', jobName: 'job', baseDir: '/' },
    ...{ clock: systemClock, log: silentLog, signal: stop.signal },
    options: sourceOptions.parse(options ?? {}),
    spec: { format: 'csv', encoding: 'auto', ...spec } as SourceSpec,
    note: (text: string): void => void notes.push(text),
  };
}

export async function downloaded(t: ExecutionContext, url: string, settings: Settings = {}) {
  const context = contextOf(t, url, settings);
  const content = await download(context, { detectsFormat: settings.detectsFormat === true });
  const chunks: Uint8Array[] = [];
  for await (const chunk of content.chunks) chunks.push(chunk);
  const text = Buffer.concat(chunks).toString();
  return { text, encoding: content.encoding(), notes: context.notes };
}
