/**
 * The job of `bench/pipeline.ts` (two stages of simple Python scripts) on three nodes of this machine, with three
 * replicas of every log and of the output, against a local run. They take turns and must write the same lines.
 *
 *   RAINSTORM_BIN=bin/rainstorm node bench/cluster.ts [--small] [--lines N] [--rounds N]
 *
 * The cluster's CPU time is that of all nodes and of the `run` command, from its start to its end. The target is at most
 * twice the CPU time of the local run.
 */
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs, promisify } from 'node:util';
import { makeSigns } from '../scripts/make-signs.mjs';
import { Cluster, type ClusterProcess } from '../test/cluster/cluster.ts';
import { rainstormCommand } from '../test/helpers/processes.ts';
import { machineLine, median, peakMebibytes, print, printTable } from './harness.ts';

const { values } = parseArgs({
  options: {
    small: { type: 'boolean', default: false },
    lines: { type: 'string' },
    rounds: { type: 'string' },
  },
});
const lines = Number(values.lines ?? (values.small ? 20_000 : 1_000_000));
const rounds = Number(values.rounds ?? (values.small ? 1 : 3));
const NODES = 3;
const PATTERN = 'e';
const here = (path: string): string => fileURLToPath(new URL(path, import.meta.url));

/** Prints the wall time of a command and its `/proc/PID/stat`, which is complete once it has exited. */
const TIMED = `import os, subprocess, sys, time
start = time.monotonic()
child = subprocess.Popen(sys.argv[1:], stdout=subprocess.DEVNULL)
os.waitid(os.P_PID, child.pid, os.WEXITED | os.WNOWAIT)
print(time.monotonic() - start, open(f'/proc/{child.pid}/stat').read(), sep='\\n')
sys.exit(child.wait())
`;
const TICKS_PER_SECOND = 100;

/** Seconds of CPU time. */
interface Cpu {
  readonly engine: number;
  /** with the operators */
  readonly total: number;
}

interface Measured extends Cpu {
  readonly seconds: number;
  readonly hash: string;
}

const cluster = await Cluster.make();
try {
  await cluster.grow(NODES);
  await cluster.voters(NODES);
  await cluster.whole();
  await compare();
} finally {
  await cluster.close();
}

async function compare(): Promise<void> {
  print(machineLine());
  print(`${lines} lines, ${rounds} rounds; a local run, then ${NODES} nodes with three replicas\n`);
  const source = join(cluster.dir, 'in.txt');
  makeSigns({ lines, seed: 1, out: source, plain: true });
  const [entry] = cluster.nodes;
  await done(['fs', 'create', 'in.txt', '--data', entry.data]);
  await done(['fs', 'append', 'in.txt', source, '--data', entry.data]);
  const alone: Measured[] = [];
  const spread: Measured[] = [];
  for (let round = 0; round < rounds; round++) {
    alone.push(await oneProcess());
    spread.push(await manyNodes(entry, round));
    const both = [alone[round], spread[round]].map(({ seconds }) => `${seconds.toFixed(2)} s`);
    print(`round ${round + 1}: ${both.join('  ')}`);
  }
  report(alone, spread);
}

function report(alone: readonly Measured[], spread: readonly Measured[]): void {
  const row = (name: string, all: readonly Measured[]): string[] => [
    name,
    median(all.map(({ seconds }) => seconds)).toFixed(2),
    ...(['engine', 'total'] as const).map((part) =>
      ((median(all.map((each) => each[part])) * 1e6) / lines).toFixed(2),
    ),
  ];
  const ratio = (part: keyof Cpu | 'seconds'): string =>
    median(spread.map((each, i) => each[part] / alone[i][part])).toFixed(2);
  print('');
  printTable(
    ['', 'wall s', 'engine CPU µs/line', 'with operators'],
    [
      row('local run', alone),
      row(`${NODES} nodes`, spread),
      ['ratio (target: CPU at most 2)', ratio('seconds'), ratio('engine'), ratio('total')],
    ],
  );
  const peak = Math.max(...cluster.nodes.map(({ pid }) => peakMebibytes(pid)));
  print(`\npeak memory of a node: ${peak.toFixed(0)} MiB`);
  const hashes = new Set([...alone, ...spread].map(({ hash }) => hash));
  print(`result ${[...hashes].join(' ')}`);
  if (hashes.size !== 1) throw new Error('the two ways gave different results');
  print('Not measured: a real network, a disk for each node, more than two cores.');
}

/** Its source has the same name, which is in the keys, but is a file of this machine. */
async function oneProcess(): Promise<Measured> {
  const dir = join(cluster.dir, 'alone');
  const out = join(dir, 'out.txt');
  mkdirSync(dir);
  const job = writeJob(cluster.dir, 'in.txt', out, 'alone');
  const used = await timed(['run', job, '--quiet', '--data', join(dir, 'data')]);
  const hash = hashOf(out);
  rmSync(dir, { recursive: true });
  return { ...used, hash };
}

async function manyNodes(entry: ClusterProcess, round: number): Promise<Measured> {
  const name = `spread-${round}`;
  const job = writeJob(cluster.dir, 'in.txt', `${name}.txt`, name);
  const before = cpuOfNodes();
  const client = await timed(['run', job, '--quiet', '--cluster', entry.address]);
  const after = cpuOfNodes();
  const used = (part: keyof Cpu): number => client[part] + after[part] - before[part];
  const out = join(cluster.dir, `${name}.txt`);
  await done(['fs', 'get', `${name}.txt`, out, '--data', entry.data]);
  const hash = hashOf(out);
  rmSync(out);
  return { seconds: client.seconds, engine: used('engine'), total: used('total'), hash };
}

function writeJob(dir: string, source: string, sink: string, name: string): string {
  const path = join(dir, `${name}.json`);
  const stages = [
    { name: 'pick', type: 'filter', run: here('operators/flush_filter.py'), args: [PATTERN] },
    { name: 'shape', type: 'transform', run: here('operators/flush_transform.py') },
  ];
  const sources = [{ file: source }];
  writeFileSync(path, JSON.stringify({ name, sources, stages, sink: { file: sink } }));
  return path;
}

async function done(args: readonly string[]): Promise<void> {
  const { code, stderr } = await cluster.run(args);
  if (code !== 0) throw new Error(`${args.join(' ')} ended with ${code}: ${stderr}`);
}

/** SHA-256 of the sorted lines: tasks append in any order. */
function hashOf(path: string): string {
  const sorted = readFileSync(path, 'utf8').split('\n').sort().join('\n');
  return createHash('sha256').update(sorted).digest('hex').slice(0, 16);
}

async function timed(args: readonly string[]): Promise<Omit<Measured, 'hash'>> {
  const { stdout } = await promisify(execFile)('python3', [
    '-c',
    TIMED,
    ...rainstormCommand(),
    ...args,
  ]);
  const [seconds, stat] = stdout.split('\n');
  return { seconds: Number(seconds), ...cpuOf([stat]) };
}

function cpuOfNodes(): Cpu {
  return cpuOf(cluster.nodes.map(({ pid }) => readFileSync(`/proc/${pid}/stat`, 'utf8')));
}

/** Adds up texts of `/proc/PID/stat`. Operators count once they have exited, which is before their job ends. */
function cpuOf(stats: readonly string[]): Cpu {
  const rows = stats.map((stat) => stat.slice(stat.lastIndexOf(')') + 2).split(' '));
  const sum = (from: number, to: number): number =>
    rows.flatMap((row) => row.slice(from, to)).reduce((all, ticks) => all + Number(ticks), 0);
  return { engine: sum(11, 13) / TICKS_PER_SECOND, total: sum(11, 15) / TICKS_PER_SECOND };
}
