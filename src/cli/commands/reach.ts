/**
 * How commands reach a data directory, through the socket of its owner or by opening it, or a node of a
 * cluster over the network.
 *
 * While the owner changes, the directory is locked and no process answers; an owner that is itself a short
 * command exits while others ask it. So connecting is retried for a while, and requests that may be
 * repeated are sent again to the next owner.
 */
import { resolve } from 'node:path';
import type { Service } from '../../api/index.ts';
import { closingAfter, fault, isFault, sleep, type Timer } from '../../core/index.ts';
import { type NodeAddresses, ownerOf, reachService } from '../../node/index.ts';
import type { CommandLine } from '../command-line.ts';
import { hasWritten, type Io, write } from '../io.ts';
import type { FlagName } from '../options.ts';
import { commandAt, commandHere } from '../reach-words.ts';
import { reachWithNotices } from '../wait-notices.ts';

/**
 * How often, and for how long, a data directory is retried that another command owns. Such a command takes a quarter of
 * a second, and many seconds on a machine that has too much to do.
 */
const RETRY_MS = 50;
const PATIENCE_MS = 30_000;
/** The same for a node of a cluster, whose address may be wrong. */
const NODE_PATIENCE_MS = 5000;
/** After this long without an answer, the user is told why. */
const NOTICE_MS = 3000;

export interface AskOptions {
  /** create the data directory if there is none */
  readonly make?: boolean;
  /** if no process owns the directory, the node that is opened runs jobs */
  readonly runs?: boolean;
  /**
   * Whether the request is repeated when the owner has exited: `always` (default), only if the owner refused
   * it because it was closing (`refused`), only if the command has printed nothing yet (`unprinted`), or `never`.
   */
  readonly again?: 'always' | 'refused' | 'unprinted' | 'never';
  /** The answer usually comes at once, and nothing is printed before it. A cluster always explains a delay. */
  readonly brief?: boolean;
  /** It may wait for any length of time, so only the time without a node counts against its patience. */
  readonly waits?: boolean;
}

/** Options that name the node or data directory to ask. */
export const REACH_FLAGS = ['data', 'cluster', 'keyFile'] as const satisfies readonly FlagName[];

/** A data directory or a cluster to ask. */
export type Target =
  { readonly kind: 'data'; readonly dir: string } | ({ readonly kind: 'cluster' } & NodeAddresses);

/**
 * The target of `line`: the nodes of --cluster, otherwise those of RAINSTORM_CLUSTER unless --data was given,
 * otherwise the data directory.
 * @throws USAGE for both --cluster and --data
 */
export function targetOf({ flags, given }: CommandLine, io: Io): Target {
  const named = given.includes('data');
  if (flags.cluster !== undefined && named) {
    throw fault('USAGE', {
      problem: '--cluster and --data cannot be combined; pass only one of them',
    });
  }
  const list = flags.cluster ?? (named ? '' : (io.env.RAINSTORM_CLUSTER ?? ''));
  const addresses = list.split(',').filter((address) => address !== '');
  if (addresses.length === 0) return { kind: 'data', dir: resolve(io.cwd, flags.data) };
  const keyFile = flags.keyFile === undefined ? null : resolve(io.cwd, flags.keyFile);
  return { kind: 'cluster', addresses, keyFile };
}

/** Spells commands that have the same target as `line`. */
export function commandSpeller(line: CommandLine, io: Io): (words: readonly string[]) => string {
  const target = targetOf(line, io);
  const { data } = line.flags;
  return (words) =>
    target.kind === 'cluster'
      ? commandAt(target, data, words)
      : commandHere(data, io.env.RAINSTORM_CLUSTER, words);
}

/** The cluster that `line` targets; null for a data directory that no cluster node owns. */
export async function clusterOf(line: CommandLine, io: Io): Promise<NodeAddresses | null> {
  const target = targetOf(line, io);
  return target.kind === 'cluster' ? target : ownerOf(target.dir);
}

/**
 * Runs `body` with the service of the target, and closes it afterwards.
 * @throws DATA_DIR_MISSING, PEER_UNREACHABLE; whatever `body` throws
 */
export async function ask<T>(
  line: CommandLine,
  io: Io,
  body: (service: Service) => Promise<T>,
  options: AskOptions = {},
): Promise<T> {
  const { make = false, runs = false, again = 'always', brief = false } = options;
  const target = targetOf(line, io);
  const patience = target.kind === 'cluster' ? NODE_PATIENCE_MS : PATIENCE_MS;
  let deadline = io.clock.now() + patience;
  const late = (): boolean => io.clock.now() >= deadline;
  for (;;) {
    try {
      const service = await reachPatiently(target, io, { make, idle: !runs }, late);
      const reachedAt = io.clock.now();
      return await closingAfter(
        () => {
          if (options.waits) deadline += io.clock.now() - reachedAt;
          return service.close();
        },
        () =>
          brief && target.kind === 'data' ? withNotice(io, () => body(service)) : body(service),
      );
    } catch (error) {
      const refused = isFault(error, 'LOG_CLOSED');
      const may = { always: true, refused, unprinted: !hasWritten(io.stdout), never: false }[again];
      const canAskAnother = target.kind === 'cluster' && isFault(error, 'PEER_SILENT');
      if (!(hasOwnerLeft(error) || canAskAnother) || !may || late()) throw error;
      await sleep(io.clock, RETRY_MS);
    }
  }
}

/** Whether a request has failed because the process that was asked is exiting. `ask` then tries the next one. */
export function hasOwnerLeft(error: unknown): boolean {
  const codes = ['LOG_CLOSED', 'PEER_LOST', 'PEER_CLOSED'] as const;
  return codes.some((code) => isFault(error, code));
}

/** Runs `body`, and says why there is no answer if it takes long. */
async function withNotice<T>(io: Io, body: () => Promise<T>): Promise<T> {
  const timer = io.clock.timer(NOTICE_MS, () => {
    const text =
      'no response yet; waiting for a leader or for a node with a replica (Ctrl-C to cancel)\n';
    void write(io.stderr, text);
  });
  try {
    return await body();
  } finally {
    timer.cancel();
  }
}

async function reachPatiently(
  target: Target,
  io: Io,
  options: { make: boolean; idle: boolean },
  late: () => boolean,
): Promise<Service> {
  let notice: Timer | null = null;
  try {
    for (;;) {
      try {
        if (target.kind === 'cluster') return (await reachWithNotices(target, io)).service;
        return await reachService(target.dir, options);
      } catch (error) {
        const between = isFault(error, 'DATA_DIR_LOCKED') || isFault(error, 'PEER_UNREACHABLE');
        if (!between || late()) throw error;
        if (target.kind === 'data') notice ??= noticeOfOwner(io);
        await sleep(io.clock, RETRY_MS);
      }
    }
  } finally {
    notice?.cancel();
  }
}

/** Says what is waited for, if it takes long. */
function noticeOfOwner(io: Io): Timer {
  return io.clock.timer(NOTICE_MS, () => {
    const text = 'waiting for the process that holds the data directory (Ctrl-C to cancel)\n';
    void write(io.stderr, text);
  });
}
