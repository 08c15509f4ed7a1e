import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, rmdirSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:net';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { until } from './poll.ts';

/** A socket without a file, which is free again when its process has ended. */
const TURN = '\0rainstorm-test-memory-kills';
/** For all who may be in front. */
const TURNS_MS = 240_000;

/**
 * The kernel counts in one number whom it kills for memory. So whoever lets it kill, and whoever expects that a killed
 * process was not killed for that, has the machine to himself until the end of the test.
 */
export async function takeMemoryTurn(t: ExecutionContext): Promise<void> {
  t.teardown(await takeTurn());
}

/** Returns the function that ends the turn. */
async function takeTurn(): Promise<() => Promise<void>> {
  const taken = (): Promise<Server | null> => {
    const { promise, resolve } = Promise.withResolvers<Server | null>();
    const server = createServer();
    server.once('error', () => resolve(null)).listen(TURN, () => resolve(server));
    return promise;
  };
  const wait = { what: 'the end of other tests about memory', deadlineMs: TURNS_MS };
  const server = await until(taken, wait);
  return () => new Promise((resolve) => server.close(() => resolve()));
}

/** Where groups are made, and their files for the limit of memory and that of memory with swap. */
const PARENTS = [
  {
    folder: '/sys/fs/cgroup/memory',
    limits: { 'memory.limit_in_bytes': null, 'memory.memsw.limit_in_bytes': null },
  },
  { folder: '/sys/fs/cgroup', limits: { 'memory.max': null, 'memory.swap.max': 0 } },
] as const;

function make(name: string, bytes: number): string | null {
  for (const { folder, limits } of PARENTS) {
    const group = join(folder, name);
    try {
      mkdirSync(group);
    } catch {
      continue; // not this user's to make, or not there
    }
    const files = Object.entries(limits).filter(([file]) => existsSync(join(group, file)));
    for (const [file, value] of files) writeFileSync(join(group, file), String(value ?? bytes));
    if (files.length > 0) return group;
    rmdirSync(group);
  }
  return null;
}

/** Why no limit of memory can be set for a group of processes here; null when the kernel keeps one. */
export async function whyNoMemoryGroup(): Promise<string | null> {
  const group = make(`rainstorm-probe-${process.pid}`, 2 ** 25);
  if (group === null) return 'this user may not create cgroups';
  const endTurn = await takeTurn();
  const take = 'echo $$ > "$0/cgroup.procs" && exec python3 -c "bytearray(2 ** 28)"';
  const { signal } = spawnSync('sh', ['-c', take, group], { stdio: 'ignore' });
  await endTurn();
  rmdirSync(group);
  return signal === 'SIGKILL' ? null : 'this system does not enforce cgroup memory limits';
}

/** The folder of a group of processes that may have `bytes` of memory together. */
export function memoryGroup(t: ExecutionContext, bytes: number): string {
  const group = make(`rainstorm-test-${process.pid}`, bytes);
  if (group === null) throw new Error('see whyNoMemoryGroup');
  t.teardown(() => rmdirSync(group));
  return group;
}

/** Raises the limit of a group. That of memory with swap comes first, because it may not be the lower one. */
export function raiseMemoryLimit(group: string, bytes: number): void {
  for (const name of ['memory.memsw.limit_in_bytes', 'memory.limit_in_bytes', 'memory.max']) {
    if (existsSync(join(group, name))) writeFileSync(join(group, name), String(bytes));
  }
}
