/**
 * What many small files cost a cluster of three nodes: listing them, and the copies that are made when
 * a node joins, dies or leaves. Each count of files has a cluster of its own, of real `rainstorm node`
 * processes.
 *
 *   node bench/many-files.ts [--small] [1000] [3000] [10000]
 *
 * A node that was called dead while it ran is a false death. Not measured: a network, disks and
 * processors of their own (all nodes share those of one machine).
 */
import { readFileSync } from 'node:fs';
import process from 'node:process';
import { systemClock } from '../src/core/index.ts';
import { Cluster, type ClusterProcess } from '../test/cluster/cluster.ts';
import { benchOptions, machineLine, peakMebibytes, print, printTable } from './harness.ts';
import { ClusterClient } from './hydfs-client.ts';
import { rested } from './hydfs-rest.ts';

const COUNTS = ['1000', '3000', '10000'];
const SMALL_COUNT = 50;
const NODES = 3;
const FILE_BYTES = 100;
/** Files that are made at a time. */
const MAKERS = 64;
const LISTINGS = 3;
/** Between two looks whether all copies are there. */
const LOOK_MS = 200;
/** The unit of processor time in `/proc`. */
const TICK_MS = 10;

/** How long something took, and the processor time of all nodes meanwhile, in milliseconds. */
interface Cost {
  readonly ms: number;
  readonly cpu: number;
}

interface Outcome {
  readonly files: number;
  readonly made: Cost;
  readonly listed: Cost;
  readonly joined: Cost;
  readonly died: Cost;
  readonly left: Cost;
  readonly falseDeaths: number;
  readonly suspected: number;
  readonly mebibytes: number;
}

const { small, parts } = benchOptions(COUNTS);
print(machineLine());
const outcomes: Outcome[] = [];
for (const count of small ? [SMALL_COUNT] : [...parts].map(Number)) {
  outcomes.push(await measured(count));
}
printTable(
  ['', ...outcomes.map(({ files }) => `${files} files`)],
  [
    row('making them', ({ made }) => seconds(made)),
    row('`fs ls`, start of the command included', ({ listed }) => seconds(listed)),
    row('a node joins: all copies in place', ({ joined }) => seconds(joined)),
    row('a node is killed: all copies again', ({ died }) => seconds(died)),
    row('a node leaves: all copies again', ({ left }) => seconds(left)),
    row('nodes called dead that were not', ({ falseDeaths }) => String(falseDeaths)),
    row('suspicions of such nodes', ({ suspected }) => String(suspected)),
    row('memory of the largest node at its peak', ({ mebibytes }) => `${mebibytes.toFixed(0)} MiB`),
  ],
);

function row(what: string, cell: (outcome: Outcome) => string): string[] {
  return [what, ...outcomes.map(cell)];
}

function seconds({ ms, cpu }: Cost): string {
  return `${(ms / 1000).toFixed(2)} s (${(cpu / 1000).toFixed(1)})`;
}

async function timed(cluster: Cluster, run: () => Promise<unknown>): Promise<Cost> {
  const before = new Map(cluster.living.map(({ pid }) => [pid, processorMs(pid)]));
  const start = systemClock.now();
  await run();
  const ms = systemClock.now() - start;
  const used = cluster.living.map(({ pid }) => processorMs(pid) - (before.get(pid) ?? 0));
  return { ms, cpu: used.reduce((sum, each) => sum + each, 0) };
}

/** The processor time that process `pid` has used. */
function processorMs(pid: number): number {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1].split(' ');
  return (Number(fields[11]) + Number(fields[12])) * TICK_MS;
}

async function measured(files: number): Promise<Outcome> {
  const cluster = await Cluster.make();
  try {
    await cluster.grow(NODES);
    await rested(cluster, NODES, LOOK_MS);
    const made = await timed(cluster, () => make(cluster, files));
    const listings: Cost[] = [];
    for (let i = 0; i < LISTINGS; i++)
      listings.push(await timed(cluster, () => list(cluster, files)));
    const joined = await timed(cluster, () => join(cluster));
    const [, killed, , leaving] = cluster.nodes;
    const killedId = await killed.id();
    await killed.kill();
    const died = await timed(cluster, () => rested(cluster, NODES, LOOK_MS));
    await join(cluster);
    const left = await timed(cluster, async () => {
      await leaving.ask((service) => service.leave());
      await rested(cluster, NODES, LOOK_MS);
    });
    const mebibytes = Math.max(...cluster.living.map(({ pid }) => peakMebibytes(pid)));
    await list(cluster, files);
    const falseDeaths = countOf(cluster.nodes, /(\S+) is declared dead/g, killedId);
    const suspected = countOf(cluster.nodes, /(\S+) is suspected/g, killedId);
    const listed = listings.sort((a, b) => a.ms - b.ms)[LISTINGS >> 1];
    const outcome = { files, made, listed, joined, died, left, falseDeaths, suspected, mebibytes };
    print(JSON.stringify(outcome));
    return outcome;
  } finally {
    await cluster.close();
  }
}

async function make(cluster: Cluster, count: number): Promise<void> {
  const client = await ClusterClient.of(cluster);
  const data = Buffer.alloc(FILE_BYTES, 'x');
  let next = 0;
  const makers = Array.from({ length: MAKERS }, async () => {
    while (next < count) {
      const name = `many/${next++}`;
      const writer = await client.files.openWriter(name, 'bench', 1, { create: true });
      await writer.append({ seq: 1, parts: [data] });
    }
  });
  await Promise.all(makers);
  await client.close();
}

async function join(cluster: Cluster): Promise<void> {
  const node = cluster.start();
  await node.listening();
  await rested(cluster, NODES + 1, LOOK_MS);
}

/** Lists the files as a user does. */
async function list(cluster: Cluster, count: number): Promise<void> {
  const [{ data }] = cluster.living;
  const { code, stdout, stderr } = await cluster.run(['fs', 'ls', 'many/', '--data', data]);
  const lines = stdout.split('\n').filter((line) => line.includes('many/')).length;
  if (code === 0 && lines === count) return;
  throw new Error(`fs ls ended with ${code} after ${lines} of ${count} files: ${stderr}`);
}

/** How often one of `nodes` said what `pattern` finds about a node that ran. */
function countOf(nodes: readonly ClusterProcess[], pattern: RegExp, killed: string): number {
  const said = nodes.flatMap(({ stderr }) => [...stderr.matchAll(pattern)]);
  return said.filter(([, node]) => node !== killed).length;
}

process.exitCode = outcomes.some(({ falseDeaths }) => falseDeaths > 0) ? 1 : 0;
