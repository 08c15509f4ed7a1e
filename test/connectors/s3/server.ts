/** A real S3 server on loopback, and boto3 as a client that shares no code with the connector. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts } from '../../helpers/free-ports.ts';
import { type OwnedServer, startServer } from '../../servers/owned-server.ts';
import { toolsMissing } from '../parquet/tools.ts';
import { PythonProcess } from '../python-process.ts';

const SERVERS = join(import.meta.dirname, '..', '..', 'servers');
const SCRIPT = join(SERVERS, 's3.sh');
/** The server takes so many consecutive ports. */
const PORTS = 9;

export const SECRET = 'test-secret';
export const s3Missing =
  spawnSync(SCRIPT, ['check']).status === 0
    ? toolsMissing
    : 'SeaweedFS is not installed; run test/servers/s3.sh install';

export class S3Server {
  #dir = '';
  #port = 0;
  #running: OwnedServer | null = null;
  #client: PythonProcess | null = null;

  async start(): Promise<void> {
    this.#dir ||= mkdtempSync(join(tmpdir(), 'rainstorm-s3-'));
    this.#port ||= await freePorts(PORTS);
    writeFileSync(this.secretFile, SECRET);
    this.#running = await startServer(SCRIPT, { port: this.#port, dir: this.#dir });
  }

  /** Like a crash. */
  async stop(): Promise<void> {
    await this.#running?.stop();
  }

  async remove(): Promise<void> {
    await this.#client?.close();
    if (this.#dir === '') return;
    await this.stop();
    rmSync(this.#dir, { recursive: true, force: true });
  }

  get endpoint(): string {
    return `http://127.0.0.1:${this.#port}`;
  }

  /** Its REST catalog for Iceberg. */
  get catalog(): string {
    return `http://127.0.0.1:${this.#port + PORTS - 1}`;
  }

  get secretFile(): string {
    return join(this.#dir, 'secret');
  }

  /** With the endpoint and the credentials as options. */
  url(key: string, options = ''): string {
    const access = `endpoint=${this.endpoint}&keyId=test&secret.file=${this.secretFile}`;
    return `s3://test/${key}?${access}${options && `&${options}`}`;
  }

  async put(objects: Record<string, string | Uint8Array>, headers: object = {}): Promise<void> {
    const encoded = Object.entries(objects).map(([key, body]) => [
      key,
      Buffer.from(body).toString('base64'),
    ]);
    await this.#ask('put', Object.fromEntries(encoded), headers);
  }

  /** The objects whose keys start with `prefix`, in the order of their keys. */
  async get(prefix: string): Promise<{ readonly key: string; readonly body: Buffer }[]> {
    const objects = await this.#ask<[string, string][]>('get', prefix);
    return objects.map(([key, body]) => ({ key, body: Buffer.from(body, 'base64') }));
  }

  async lines(prefix: string): Promise<string[]> {
    return (await this.get(prefix)).flatMap(({ body }) => body.toString().split('\n').slice(0, -1));
  }

  async delete(key: string): Promise<void> {
    await this.#ask('delete', key);
  }

  #ask<T>(...request: readonly unknown[]): Promise<T> {
    const words = ['run', join(import.meta.dirname, 'client.py'), this.endpoint];
    this.#client ??= new PythonProcess(join(SERVERS, 'lake-tools.sh'), words);
    return this.#client.ask(request);
  }
}
