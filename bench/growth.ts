/**
 * Whether costs grow no faster than the work: the same at 1, 3 and 10 times the size.
 *
 *   node bench/growth.ts [--small] [lines] [keys] [sources] [jobs] [nodes]
 *
 *   lines     a job that changes lines and counts them by 1,000 keys
 *   keys      the same lines, with more and more keys
 *   sources   the same lines, in 6, 18 and 60 files
 *   jobs      a small job, and `rainstorm jobs`, in a folder that remembers more and more
 *   nodes     nodes of a cluster that do nothing: what each costs
 *
 * For small files in a cluster see many-files.ts. Processor time is that of the engine without its operators;
 * other load hardly moves it. Not measured: several machines.
 */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { writeProgram } from '../scripts/packaging/test-program.mjs';
import { present, sleep, systemClock } from '../src/core/index.ts';
import { Cluster } from '../test/cluster/cluster.ts';
import { engineCost, processorMs } from './engine-cost.ts';
import { benchOptions, machineLine, peakMebibytes, print, printTable } from './harness.ts';

const TIMES = [1, 3, 10];
const KEYS = 1000;
const IDLE_MS = 10_000;

const { small, parts } = benchOptions(['lines', 'keys', 'sources', 'jobs', 'nodes']);
const LINES = small ? 1000 : 100_000;
const folder = mkdtempSync(join(tmpdir(), 'rainstorm-growth-'));
const program = join(folder, 'rainstorm.cjs');
const heads = ['', ...TIMES.map((times) => `${times} x`), '10 x / 1 x'];

print(machineLine());
try {
  await writeProgram(program, 24);
  if (parts.has('lines')) await tableOf('lines', (times) => job(LINES * times, KEYS, 1));
  if (parts.has('keys')) await tableOf('keys', (times) => job(3 * LINES, (LINES / 10) * times, 1));
  if (parts.has('sources')) await tableOf('sources', (times) => job(3 * LINES, KEYS, 6 * times));
  if (parts.has('jobs')) await rememberedJobs();
  if (parts.has('nodes')) await idleNodes();
} finally {
  rmSync(folder, { recursive: true, force: true });
}

/** Prints what each size costs, by the names of the costs. */
async function tableOf(
  what: string,
  measured: (times: number) => Promise<Readonly<Record<string, number>>>,
): Promise<void> {
  const found: Readonly<Record<string, number>>[] = [];
  for (const times of TIMES) found.push(await measured(times));
  const rows = Object.keys(found[0]).map((name) => {
    const values = found.map((costs) => costs[name]);
    const ratio = present(values.at(-1), 'there are sizes') / values[0];
    return [`${what}: ${name}`, ...values.map((value) => value.toPrecision(3)), ratio.toFixed(1)];
  });
  printTable(heads, rows);
}

/** A job over `lines` lines with `keys` keys, in `files` files. */
async function job(
  lines: number,
  keys: number,
  files: number,
): Promise<Readonly<Record<string, number>>> {
  const dir = mkdtempSync(join(folder, 'job-'));
  const names = Array.from({ length: files }, (_, i) => `in-${i}.csv`);
  for (const [i, name] of names.entries()) {
    const own = Array.from({ length: Math.ceil(lines / files) }, (_, line) => line * files + i);
    const text = own.map((n) => `${n},key ${(n * 7919) % keys},some text that follows\n`).join('');
    await writeFile(join(dir, name), text);
  }
  await writeFile(join(dir, 'job.yaml'), jobOf(names));
  const { ms, cpu, mebibytes } = await engineCost(program, dir, ['run', '--quiet', 'job.yaml']);
  const counts = readFileSync(join(dir, 'out.txt'), 'utf8').trimEnd().split('\n');
  const sum = counts.reduce((total, line) => total + Number(line.slice(line.lastIndexOf(' '))), 0);
  const wanted = Math.ceil(lines / files) * files;
  if (sum !== wanted) throw new Error(`${sum} of ${wanted} lines were counted`);
  const disk = bytesBelow(join(dir, '.rainstorm')) / 2 ** 20;
  rmSync(dir, { recursive: true });
  return {
    seconds: ms / 1000,
    'processor s': cpu / 1000,
    'memory MiB': mebibytes,
    'disk MiB': disk,
  };
}

function jobOf(files: readonly string[]): string {
  return `sources: [${files.map((file) => `{ file: ${file} }`).join(', ')}]
stages:
  - { name: same, type: transform, run: identity }
  - { name: count, type: aggregate, run: count_by_column, args: ['1'] }
sink: { file: out.txt, keep: last }
`;
}

/** A small job in a folder where 5, 15 and 50 have ended. */
async function rememberedJobs(): Promise<void> {
  const dir = join(folder, 'jobs');
  mkdirSync(dir);
  await writeFile(join(dir, 'in-0.csv'), 'a,b\n'.repeat(100));
  let made = 0;
  await tableOf('jobs', async (times) => {
    let last: Cost | null = null;
    while (made < 5 * times) {
      made += 1;
      const text = `name: job${made}\n${jobOf(['in-0.csv']).replace('out.txt', `${made}.txt`)}`;
      await writeFile(join(dir, 'job.yaml'), text);
      last = await engineCost(program, dir, ['run', '--quiet', 'job.yaml']);
    }
    const listed = await engineCost(program, dir, ['jobs']);
    const { cpu, mebibytes } = present(last, 'more jobs were run');
    const disk = bytesBelow(join(dir, '.rainstorm')) / 2 ** 20;
    const costs = { 'a run, processor s': cpu / 1000, 'a run, memory MiB': mebibytes };
    return { ...costs, '`jobs`, processor s': listed.cpu / 1000, 'disk MiB': disk };
  });
}

/** Clusters of 2, 6 and 20 nodes. */
async function idleNodes(): Promise<void> {
  await tableOf('nodes', async (times) => {
    const cluster = await Cluster.make();
    try {
      const nodes = await cluster.grow(2 * times);
      await cluster.whole();
      const used = (): number => nodes.reduce((sum, { pid }) => sum + processorMs(pid), 0);
      const before = used();
      await sleep(systemClock, small ? LOOK_MS : IDLE_MS);
      const cpu = (used() - before) / nodes.length / (IDLE_MS / 1000);
      const mebibytes = Math.max(...nodes.map(({ pid }) => peakMebibytes(pid)));
      return { 'processor ms a second, each': cpu, 'memory MiB, the largest': mebibytes };
    } finally {
      await cluster.close();
    }
  });
}

function bytesBelow(dir: string): number {
  const files = readdirSync(dir, { recursive: true, withFileTypes: true }).filter((each) =>
    each.isFile(),
  );
  return files.reduce(
    (sum, { parentPath, name }) => sum + statSync(join(parentPath, name)).size,
    0,
  );
}
