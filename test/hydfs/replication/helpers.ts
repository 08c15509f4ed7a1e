import type { ExecutionContext } from 'ava';
import { ringPointOf } from '../../../src/control/index.ts';
import type { ReplicaLimits } from '../../../src/hydfs/replication/index.ts';
import { textOf } from '../helpers.ts';
import { Cluster } from './cluster.ts';

/** Many batches, much that is read back, entries in pieces. */
export const tiny: Partial<ReplicaLimits> = {
  batchBytes: 2_000,
  pieceBytes: 3_000,
  keptBytes: 4_000,
  window: 2,
};

export const NAME = 'one.txt';

/** A file of several segments at the first `replicas` of three stores, and its text. */
export async function written(
  t: ExecutionContext,
  replicas: readonly string[],
): Promise<{ cluster: Cluster; text: string }> {
  const cluster = await Cluster.start(['a', 'b', 'c'], { segmentBytes: 1_000 });
  t.teardown(() => cluster.stop());
  cluster.keeper.set(replicas);
  const files = cluster.site('a').replicas.files();
  await files.create(NAME);
  const lines = Array.from({ length: 20 }, (_, i) => `${i} ${'x'.repeat(100)}\n`);
  for (const line of lines) await files.append(NAME, Buffer.from(line));
  return { cluster, text: lines.join('') };
}

/** What `store` has of the file, by its own copy, as of a length that the primary told. */
export async function copyAt(
  cluster: Cluster,
  store: string,
  reply: { readonly length: number; readonly version: number },
): Promise<string> {
  const range = { from: 0, to: reply.length, version: reply.version };
  return textOf(cluster.site(store).replicas.files().readCopy(NAME, range));
}

/** The configuration that is in force for the file. */
export function configOf(cluster: Cluster): { version: number; replicas: readonly string[] } {
  const config = cluster.keeper.configs.get(ringPointOf(NAME));
  return { version: config?.version ?? 0, replicas: config?.replicas ?? [] };
}

/** True when `work` has neither come to an end nor failed after some turns of the event loop. */
export async function isPending(work: Promise<unknown>, turns = 20): Promise<boolean> {
  let pending = true;
  const over = (): void => {
    pending = false;
  };
  work.then(over, over);
  for (let i = 0; i < turns && pending; i++) await new Promise(setImmediate);
  return pending;
}

/** True when `store` has no file on its disk. */
export function isEmpty(cluster: Cluster, store: string): boolean {
  return cluster.site(store).disk.paths('/data/hydfs/files').length === 0;
}
