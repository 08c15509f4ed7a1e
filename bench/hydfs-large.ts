/** The part `large` of `hydfs.ts`: stores and fetches one large file, and compares that with `cp` and `dd`. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { type FileHandle, open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { APPEND_BYTES_MAX, APPENDS_AHEAD } from '../src/api/index.ts';
import { BatchedWriter, systemRandom, writtenFile } from '../src/core/index.ts';
import type { Cluster } from '../test/cluster/cluster.ts';
import { peakMebibytes, perSecond, short } from './harness.ts';
import type { ClusterClient } from './hydfs-client.ts';
import { meanOf, row, timed } from './hydfs-figures.ts';
import { COPIES } from './hydfs-rest.ts';

const MIB = 1024 * 1024;

interface LargeOptions {
  readonly cluster: Cluster;
  readonly fileBytes: number;
  readonly runs: <T>(run: () => Promise<T>) => Promise<T[]>;
  readonly nameFor: (what: string) => string;
}

export async function benchLarge(
  { files }: ClusterClient,
  { cluster, fileBytes, runs, nameFor }: LargeOptions,
): Promise<void> {
  const source = join(cluster.dir, 'large');
  const target = join(cluster.dir, 'copy');
  const piece = Buffer.from(systemRandom.bytes(APPEND_BYTES_MAX));
  await writing(source, async (handle) => {
    for (let at = 0; at < fileBytes; at += APPEND_BYTES_MAX) await handle.writev([piece]);
  });
  const results = await runs(async () => {
    const copy = await timed(() => copied(source, target));
    const synced = copy + (await timed(() => writing(target, async () => {}, 'r+')));
    const three = await timed(() => copiedThrice(source));
    const name = nameFor('large');
    await files.create(name);
    const create = await timed(() => stored(files, name, source, fileBytes));
    await rm(target);
    const get = await timed(async () => {
      const file = writtenFile(await open(target, 'w'));
      const writer = new BatchedWriter(file);
      for await (const bytes of files.read(name)) await writer.write(bytes);
      await writer.end();
      await file.close();
      if (writer.bytes !== fileBytes) throw new Error(`${name} has ${writer.bytes} bytes`);
    });
    await files.remove(name);
    return { copy, synced, three, create, get };
  });
  report(results, cluster, fileBytes);
}

/** The milliseconds of one run. */
type Times = Record<'copy' | 'synced' | 'three' | 'create' | 'get', number>;

function report(results: readonly Times[], cluster: Cluster, fileBytes: number): void {
  const speeds = (of: (each: Times) => number): number[] =>
    results.map((each) => perSecond(fileBytes, of(each)));
  const ratio = (of: (each: Times) => number): string => `${meanOf(results.map(of)).toFixed(2)} x`;
  const what = `${fileBytes / MIB} MiB`;
  const bytes = (value: number): string => `${short(value)}B/s`;
  row(
    `cp ${what}`,
    speeds(({ copy }) => copy),
    bytes,
  );
  row(
    `cp ${what} and sync`,
    speeds(({ synced }) => synced),
    bytes,
  );
  row(
    `three dd oflag=direct of ${what} at once, each`,
    speeds(({ three }) => three),
    bytes,
    `${ratio(({ synced, three }) => synced / three)} of cp and sync: what the disk allows`,
  );
  row(
    `create ${what}`,
    speeds(({ create }) => create),
    bytes,
    `${ratio(({ synced, create }) => synced / create)} of cp and sync, ${ratio(
      ({ three, create }) => three / create,
    )} of the three dd`,
  );
  row(
    `get ${what}`,
    speeds(({ get }) => get),
    bytes,
    `${ratio(({ synced, get }) => synced / get)} of cp and sync, both synced`,
  );
  const peaks = [process.pid, ...cluster.living.map(({ pid }) => pid)].map(peakMebibytes);
  row(
    `memory at its peak: this client; the largest node`,
    peaks.slice(0, 1),
    (value) => `${value.toFixed(0)} MiB`,
    `${Math.max(...peaks.slice(1)).toFixed(0)} MiB`,
  );
}

function copied(from: string, to: string): Promise<void> {
  return ran('cp', [from, to]);
}

/** Three synced copies on the one disk of all nodes: a create cannot be faster. */
async function copiedThrice(source: string): Promise<void> {
  const targets = Array.from({ length: COPIES }, (_, i) => `${source}-${i}`);
  await Promise.all(
    targets.map((to) =>
      ran('dd', [
        `if=${source}`,
        `of=${to}`,
        'bs=4M',
        'oflag=direct',
        'conv=fdatasync',
        'status=none',
      ]),
    ),
  );
  await Promise.all(targets.map((target) => rm(target)));
}

async function ran(command: string, args: readonly string[]): Promise<void> {
  const [code] = await once(spawn(command, args, { stdio: 'inherit' }), 'close');
  if (code !== 0) throw new Error(`${command} ended with ${code}`);
}

/** Opens a file, has it written and syncs it. */
async function writing(
  path: string,
  write: (handle: FileHandle) => Promise<void>,
  flags = 'w',
): Promise<void> {
  const handle = await open(path, flags);
  try {
    await write(handle);
    await handle.datasync();
  } finally {
    await handle.close();
  }
}

async function stored(
  files: ClusterClient['files'],
  name: string,
  source: string,
  fileBytes: number,
): Promise<void> {
  const writer = await files.openWriter(name, 'create', 1);
  const handle = await open(source, 'r');
  const flight: Promise<void>[] = [];
  try {
    for (let at = 0; at < fileBytes; at += APPEND_BYTES_MAX) {
      const piece = Buffer.allocUnsafeSlow(APPEND_BYTES_MAX);
      await handle.read(piece, 0, APPEND_BYTES_MAX, at);
      flight.push(writer.append({ seq: flight.length + 1, parts: [piece] }));
      if (flight.length >= APPENDS_AHEAD) await flight[flight.length - APPENDS_AHEAD];
    }
    await Promise.all(flight);
  } finally {
    await handle.close();
  }
}
