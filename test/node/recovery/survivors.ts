/** Data directories of stopped nodes, written without running one. */
import { mkdirSync, renameSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { tagConnectors } from '../../../src/connectors/index.ts';
import { type Command, encodePlans } from '../../../src/control/index.ts';
import { RaftStore } from '../../../src/control/raft/index.ts';
import { silentLog, systemClock, systemRandom } from '../../../src/core/index.ts';
import { LocalFileSystem, openStoreId, placeOf } from '../../../src/hydfs/index.ts';
import { parseJobFile, storedSpec } from '../../../src/job/index.ts';
import { type DataDir, dataDir, nodeDisk } from '../../../src/storage/index.ts';
import { encodeCbor } from '../../../src/wire/index.ts';
import { tmpDir } from '../../helpers/tmp-dir.ts';

export const HOST = { disk: nodeDisk, clock: systemClock, random: systemRandom, log: silentLog };
export const CLUSTER = 'b:1#x';
const STAMP = { term: 3, at: 1000 };
const SINKS = { inside: 'out.txt', outside: 'postgres://db/shop/totals' };

interface Copies {
  readonly isReplica: boolean;
  readonly text?: string;
  readonly retired?: string;
}

export interface Scenario {
  readonly files?: Readonly<Record<string, Copies>>;
  readonly votes?: boolean;
  readonly hasLeft?: boolean;
}

/** The node `a:1` of a cluster with the jobs `inside` and `outside`. */
export async function survivor(t: ExecutionContext, scenario: Scenario = {}): Promise<DataDir> {
  const { files = { kept: { isReplica: true, text: 'kept' } }, votes = true } = scenario;
  const dir = dataDir(tmpDir(t));
  const store = await openStoreId(nodeDisk, dir.hydfs, systemRandom);
  for (const [name, { text, retired }] of Object.entries(files)) {
    if (retired !== undefined) await writeCopy(dir, 'retired', { name, text: retired });
    if (text !== undefined) await writeCopy(dir, 'files', { name, text });
  }
  const points = Object.entries(files).map(([name, { isReplica }]) => {
    const replicas = isReplica ? ['other', store] : ['other'];
    return { point: placeOf(name).fileId, version: 0, replicas, joining: isReplica ? [] : [store] };
  });
  const commands: Command[] = [
    { ...STAMP, kind: 'node-admit', node: CLUSTER, address: 'b:1', cores: 1, store: 'other' },
    { ...STAMP, kind: 'node-admit', node: 'a:1#x', address: 'a:1', cores: 1, store },
    { ...STAMP, kind: 'hydfs-points', ...encodePlans(points) },
    ...Object.entries(SINKS).flatMap(([name, sink]) => jobCommands(name, sink)),
  ];
  if (scenario.hasLeft) commands.push({ ...STAMP, kind: 'node-remove', node: 'a:1#x' });
  const begin = (id: string) => [
    { id, address: 'a:1', votes },
    { id: 'b', address: 'b:1', votes: true },
  ];
  const log = await RaftStore.open({ ...HOST, dir: dir.control, sync: 'os', begin });
  const entries = commands.map((command, i) => {
    return { index: i + 1, term: 3, type: 'command', data: encodeCbor(command) } as const;
  });
  await log.append({ seq: 1, hard: { term: 3, vote: null }, snapshot: null, entries });
  await log.close();
  return dir;
}

function jobCommands(job: string, sink: string): Command[] {
  const stages = [{ name: 'copy', type: 'transform', run: 'identity' }];
  const written = { name: job, sources: [{ file: 'in.txt' }], stages, sink: { file: sink } };
  const spec = storedSpec(tagConnectors(parseJobFile(JSON.stringify(written), '/job.yaml')));
  return [
    { ...STAMP, kind: 'job-submit', job, name: job, spec, fingerprint: job },
    { ...STAMP, kind: 'assign', job, stage: 0, index: 0, node: CLUSTER },
  ];
}

async function writeCopy(dir: DataDir, folder: string, file: { name: string; text: string }) {
  const root = join(dir.root, 'scratch');
  const fs = await LocalFileSystem.open({ ...HOST, root, sync: 'os' });
  await fs.create(file.name);
  if (file.text !== '') await fs.append(file.name, Buffer.from(file.text));
  await fs.close();
  const { path } = placeOf(file.name);
  mkdirSync(dirname(join(dir.hydfs, folder, path)), { recursive: true });
  renameSync(join(root, 'files', path), join(dir.hydfs, folder, path));
}
