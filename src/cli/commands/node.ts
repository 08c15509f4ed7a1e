/** `rainstorm node`: one node of a cluster, in the foreground. */
import { isIP } from 'node:net';
import { resolve } from 'node:path';
import { COPIES_MAX } from '../../control/index.ts';
import { closingAfter, collectSeldom, fault, plainLog } from '../../core/index.ts';
import { parseDuration } from '../../job/index.ts';
import { type ClusterNodeOptions, NodeSupervisor } from '../../node/index.ts';
import type { Command, ExitCode } from '../command.ts';
import type { CommandLine } from '../command-line.ts';
import { deadAfterOf } from '../dead-after.ts';
import type { Io } from '../io.ts';
import type { Flags } from '../options.ts';
import { PAGE_FLAGS, serveNode, wantsPage } from '../serve-page.ts';
import { withNodeProbes } from '../serve-probes.ts';

const MIB = 1024 * 1024;

/** An interrupt during the start takes effect when the node has started. */
async function runNode(line: CommandLine, io: Io): Promise<ExitCode> {
  const options = optionsOf(line.flags, io);
  collectSeldom();
  const interruption = new AbortController();
  const interrupted = Promise.withResolvers<void>();
  const off = io.onInterrupt(() => {
    off();
    interruption.abort();
    interrupted.resolve();
  });
  let opened: NodeSupervisor | null = null;
  const serve = async (): Promise<ExitCode> => {
    const supervisor = await NodeSupervisor.open({ ...options, interrupted: interruption.signal });
    opened = supervisor;
    const supervise = async (): Promise<void> => {
      const page = wantsPage(line) ? await serveNode(line, io, supervisor) : null;
      await supervisor
        .run(interrupted.promise, (node) => (line.flags.stayMember ? node.stop() : node.leave()))
        .finally(() => page?.close());
    };
    await closingAfter(() => supervisor.close(), supervise);
    return 0;
  };
  return withNodeProbes(line, io, () => opened, serve).finally(off);
}

/** @throws USAGE for options that `rainstorm node` would refuse */
export function checkNodeOptions(flags: Flags, io: Io): void {
  optionsOf(flags, io);
}

function optionsOf(flags: Flags, io: Io): ClusterNodeOptions {
  const { bind, port, voters, copies, advertise, keyFile } = flags;
  if (bind.includes(':') && isIP(bind) !== 6) {
    const problem = `--bind must be an address such as 127.0.0.1 or ::1, not ${bind}; set the port with --port`;
    throw fault('USAGE', { problem });
  }
  if (port > 65_535) throw fault('USAGE', { problem: `--port must be at most 65535, not ${port}` });
  if (voters !== 1 && voters !== 3 && voters !== 5) {
    throw fault('USAGE', { problem: `--voters must be 1, 3 or 5, not ${voters}` });
  }
  if (copies !== undefined && !(Number.isInteger(copies) && copies >= 1 && copies <= COPIES_MAX)) {
    throw fault('USAGE', {
      problem: `--copies must be between 1 and ${COPIES_MAX}, not ${copies}`,
    });
  }
  return {
    data: resolve(io.cwd, flags.data),
    bind,
    port,
    advertise,
    ...seedsOf(flags),
    keyFile: keyFile === undefined ? null : resolve(io.cwd, keyFile),
    voters,
    copies,
    deadAfterMs: deadAfterOf(flags.deadAfter),
    replaceAfterMs: replaceAfterOf(flags.replaceAfter),
    repairBytesPerSecond: repairRateOf(flags.repairRate),
    dropRate: dropRateOf(flags.dropRate),
    sync: syncOf(flags.sync),
    threads: flags.threads,
    keepsPlacement: flags.keepPlacement,
    console: plainLog(io.stderr, io.clock),
  };
}

function seedsOf(flags: Flags): Pick<ClusterNodeOptions, 'join' | 'initialNodes'> {
  const addresses = (list: string) => list.split(',').filter((address) => address !== '');
  const [join, initialNodes] = [addresses(flags.join), addresses(flags.initialNodes)];
  if (initialNodes.length === 0) return { join };
  if (join.length > 0) {
    throw fault('USAGE', { problem: '--initial-nodes takes the place of --join; pass only one' });
  }
  return { join: initialNodes, initialNodes };
}

function replaceAfterOf(text: string): number {
  const ms = parseDuration(text);
  if (ms === null) {
    throw fault('USAGE', {
      problem: `--replace-after must be a duration such as 60s or 5m, not ${text}`,
    });
  }
  return ms;
}

/** Bytes per second. */
function repairRateOf(rate: number | undefined): number | undefined {
  if (rate === undefined) return undefined;
  if (rate > 0 && Number.isFinite(rate)) return rate * MIB;
  throw fault('USAGE', {
    problem: `--repair-rate must be a positive number of MiB/s, not ${rate}`,
  });
}

function dropRateOf(text: string): number {
  const rate = Number(text);
  if (text === '' || !(rate >= 0 && rate <= 1)) {
    throw fault('USAGE', { problem: `--drop-rate must be between 0 and 1, not ${text}` });
  }
  return rate;
}

function syncOf(sync: string): 'always' | 'group' | 'os' {
  if (sync === 'always' || sync === 'group' || sync === 'os') return sync;
  throw fault('USAGE', { problem: `--sync must be always, group or os, not ${sync}` });
}

export const nodeCommand: Command = {
  usage: 'node [--join HOST:PORT,...]',
  summary: 'run a cluster node until Ctrl-C or `rainstorm leave`',
  help: `Start the first node of a cluster without --join, and every other node with the address of any
running node. One, three or five nodes (--voters) are Raft voters and elect the leader. A dead voter
is replaced by another node, or removed if there is no spare node.
Each file has three replicas; setting --copies on any node changes this for the whole cluster. Lost
replicas are rebuilt at up to --repair-rate, which leaves bandwidth for appends.
Without --key-file, a node listens on loopback only, with the key ~/.config/rainstorm/cluster.key, which
it creates and your commands use. On Ctrl-C or SIGTERM it hands over its work and leaves the cluster.
With --stay-member, it keeps its vote instead, as a node that will restart should.`,
  flags: [
    'data',
    'bind',
    'port',
    'join',
    'initialNodes',
    'advertise',
    'keyFile',
    'stayMember',
    'keepPlacement',
    'voters',
    'copies',
    'deadAfter',
    'replaceAfter',
    'repairRate',
    'dropRate',
    'sync',
    'threads',
    'ui',
    ...PAGE_FLAGS,
    'probeBind',
  ],
  words: [0, 0],
  run: runNode,
};
