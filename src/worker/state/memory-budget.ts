/**
 * Divides the memory of a node among the operator processes whose state can spill to disk.
 *
 *   free  = the machine's or cgroup's memory - the engine - the page cache - what each process takes beside its state
 *   share = min(half of the memory, free) / processes
 *
 * 1. No task gets more than a quarter of the memory, because other programs may use the machine too.
 * 2. A query gets `QUERY_BYTES` even so, as long as that is free. With less, DuckDB spills much more often.
 * 3. A statement that exceeds the query's limit is repeated with a higher one, the *ceiling*: what the node could spare
 *    if it had no other task.
 * 4. `RAINSTORM_STATE_MEMORY` replaces the share of every process, and a query then always gets `QUERY_BYTES`.
 * 5. All limits change whenever a task starts or ends. The node's memory is read again then, since a container can be resized.
 * 6. Spilling does not shrink the processes themselves. A new job therefore gets exchanges and scans only if its nodes
 *    have room for theirs. Other processes start even so, because small ones may fit, and `shortage` explains their end.
 */
import { fault } from '../../core/index.ts';
import type { MemoryLimits, MemoryShortage } from '../../operator/index.ts';

const MIB = 2 ** 20;
const UNITS = { KB: 2 ** 10, MB: 2 ** 20, GB: 2 ** 30 } as const;

/** The engine of a small node under load, with the pages of the programs that must stay in memory. */
const ENGINE_BYTES = 240 * MIB;
/** What has been spilled or logged counts against a cgroup's limit until the disk has it. */
const PAGE_CACHE_BYTES = 64 * MIB;
/** An interpreter with its batches, and the same with DuckDB. */
const PYTHON_PROCESS_BYTES = 48 * MIB;
const QUERY_PROCESS_BYTES = 144 * MIB;
const QUERY_BYTES = 256 * MIB;
/** Even where nothing is free, because a small state takes far less than is reserved above. */
const SHARE_BYTES_MIN = 32 * MIB;
const HEADROOM_BYTES_MAX = 1024 * MIB;

/** A task whose state can spill. */
export interface MemoryUser {
  readonly processes: number;
  readonly hasQuery: boolean;
  /** The bytes of `RAINSTORM_STATE_MEMORY`, if it is set. */
  readonly setting: number | null;
}

export class MemoryBudget {
  readonly #nodeBytes: () => number;
  readonly #users = new Map<MemoryUser, (limits: MemoryLimits) => void>();

  constructor(nodeBytes: () => number) {
    this.#nodeBytes = nodeBytes;
  }

  /** Calls `limit` now and after each change (5). The result gives the task's share back. */
  join(task: MemoryUser, limit: (limits: MemoryLimits) => void): () => void {
    const user = { ...task };
    this.#users.set(user, limit);
    this.#divide();
    return () => {
      if (this.#users.delete(user)) this.#divide();
    };
  }

  /** Null unless the node has several processes, and less memory than is reserved for them (6). */
  shortage(): MemoryShortage | null {
    const users = [...this.#users.keys()];
    const processes = processesOf(users);
    const neededBytes = reservedBytes(users);
    const nodeBytes = this.#nodeBytes();
    return processes > 1 && neededBytes > nodeBytes ? { processes, neededBytes, nodeBytes } : null;
  }

  #divide(): void {
    const limits = divideMemory(this.#nodeBytes(), [...this.#users.keys()]);
    for (const [i, limit] of [...this.#users.values()].entries()) limit(limits[i]);
  }
}

/** The limits for each process of each of `users`. */
export function divideMemory(nodeBytes: number, users: readonly MemoryUser[]): MemoryLimits[] {
  const processes = processesOf(users);
  const free = nodeBytes - reservedBytes(users) - PAGE_CACHE_BYTES;
  const freeForEach = Math.max(SHARE_BYTES_MIN, free / processes);
  const share = Math.min(nodeBytes / 2 / processes, freeForEach);

  return users.map(({ processes, hasQuery, setting }) => {
    const memory = Math.floor(setting ?? Math.min(share, nodeBytes / 4 / processes));
    if (!hasQuery) return { memory };
    const least = setting === null ? Math.min(QUERY_BYTES, freeForEach) : QUERY_BYTES;
    return { memory, query: queryLimits(nodeBytes, Math.floor(Math.max(memory, least))) };
  });
}

/** What so many query processes lack on nodes of these sizes; null if they fit (6). */
export function shortageOfQueries(
  nodeSizes: readonly number[],
  processes: number,
): MemoryShortage | null {
  const nodeBytes = nodeSizes.reduce((sum, bytes) => sum + bytes, 0);
  const neededBytes = nodeSizes.length * ENGINE_BYTES + processes * QUERY_PROCESS_BYTES;
  return neededBytes > nodeBytes ? { processes, neededBytes, nodeBytes } : null;
}

function processesOf(users: readonly MemoryUser[]): number {
  return users.reduce((sum, { processes }) => sum + processes, 0);
}

/** What the engine and the processes take beside their state. */
function reservedBytes(users: readonly MemoryUser[]): number {
  const bytesOf = ({ processes, hasQuery }: MemoryUser): number =>
    processes * (hasQuery ? QUERY_PROCESS_BYTES : PYTHON_PROCESS_BYTES);
  return users.reduce((sum, user) => sum + bytesOf(user), ENGINE_BYTES);
}

/** The ceiling ignores other tasks, so whether a query is refused does not depend on them (3). */
function queryLimits(node: number, limit: number): NonNullable<MemoryLimits['query']> {
  const reserved = ENGINE_BYTES + QUERY_PROCESS_BYTES;
  const most = limit + HEADROOM_BYTES_MAX;
  const ceiling = Math.min(most, Math.max(limit, QUERY_BYTES, node - reserved));
  return { limit, ceiling, node, reserved };
}

/** The bytes of a value of `RAINSTORM_STATE_MEMORY`; null if it is not set. */
export function parseStateMemory(setting: string | undefined): number | null {
  if (setting === undefined || setting === '') return null;
  const [, number, unit] = /^(\d{1,6}(?:\.\d+)?) ?([KMG])(?:i?B)?$/i.exec(setting) ?? [];
  if (number === undefined) throw fault('STATE_MEMORY_INVALID', { setting });
  return Math.floor(Number(number) * UNITS[`${unit.toUpperCase()}B` as keyof typeof UNITS]);
}
