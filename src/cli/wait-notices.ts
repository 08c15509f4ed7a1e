/**
 * Tells the user what a command is waiting for when a cluster is slow to answer.
 *
 * 1. Only the requests in `WORK` count. The others are streams, which may rightly be silent for ever.
 * 2. While one is open, the node is asked every `LOOK_MS` for the leader and the suspects. It answers both by itself.
 * 3. An obstacle is named at once, and ordinary work after `SLOW_MS`. The same notice is repeated after `REPEAT_MS`.
 */
import type { ClusterService, Service } from '../api/index.ts';
import { sleep } from '../core/index.ts';
import { type NodeAddresses, type ReachedNode, reachNode } from '../node/index.ts';
import { type Io, inform } from './io.ts';
import { clearTransfer } from './transfer.ts';

const LOOK_MS = 3000;
const SLOW_MS = 10_000;
const REPEAT_MS = 30_000;

/** What each request waits for in a healthy cluster. */
const WORK = {
  submit: 'the leader to plan the job and to check its sources and sinks',
  explain: 'the leader to plan the job',
  update: 'the leader to update the job',
  savepoint: 'the tasks to write the savepoint',
  scale: 'the leader to scale the stage',
  stop: 'the leader to stop the job',
  clean: "the leader to remove the job's files",
  verify: "the leader to check the job's logs",
  jobs: 'the leader to list the jobs',
  job: 'the leader to describe the job',
  spec: 'the leader to describe the job',
  tasks: 'the leader to list the tasks',
  create: 'HyDFS to create a file',
  append: 'HyDFS to store data on every replica',
  stat: 'HyDFS to find a file',
  list: 'HyDFS to list files',
  remove: 'HyDFS to remove a file',
} as const satisfies Partial<Record<keyof Service, string>>;

/** As `reachNode`, with a service whose slow requests are explained on stderr. */
export async function reachWithNotices(target: NodeAddresses, io: Io): Promise<ReachedNode> {
  return withWaitNotices(await reachNode(target), io);
}

export function withWaitNotices(reached: ReachedNode, io: Io): ReachedNode {
  const notices = new WaitNotices(reached.cluster, io);
  const service = { ...reached.service };
  for (const name of Object.keys(WORK) as (keyof typeof WORK)[]) {
    const request = reached.service[name] as (...args: unknown[]) => Promise<unknown>;
    const explained = (...args: unknown[]) => notices.during(WORK[name], request(...args));
    Object.assign(service, { [name]: explained });
  }
  return { ...reached, service };
}

class WaitNotices {
  readonly #cluster: ClusterService;
  readonly #io: Io;
  /** Requests that wait side by side share their notices. */
  #last: { readonly awaited: string; readonly at: number } | null = null;

  constructor(cluster: ClusterService, io: Io) {
    this.#cluster = cluster;
    this.#io = io;
  }

  async during<T>(work: string, request: Promise<T>): Promise<T> {
    const answered = new AbortController();
    const answer = request.finally(() => answered.abort());
    const [result] = await Promise.all([answer, this.#explain(work, answered.signal)]);
    return result;
  }

  async #explain(work: string, answered: AbortSignal): Promise<void> {
    const { clock } = this.#io;
    const since = clock.now();
    await sleep(clock, LOOK_MS, answered);
    while (!answered.aborted) {
      const nextLook = sleep(clock, LOOK_MS, answered);
      const silence = nextLook.then(() => 'the node to answer; it is stalled or overloaded');
      const obstacle = await Promise.race([obstacleIn(this.#cluster), silence]);
      const waitedMs = clock.now() - since;
      const isWorthSaying = obstacle !== null || waitedMs >= SLOW_MS;
      if (isWorthSaying && !answered.aborted) await this.#say(obstacle ?? work, waitedMs);
      await nextLook;
    }
  }

  async #say(awaited: string, waitedMs: number): Promise<void> {
    const at = this.#io.clock.now();
    if (this.#last?.awaited === awaited && at - this.#last.at < REPEAT_MS) return;
    this.#last = { awaited, at };
    const seconds = Math.round(waitedMs / 1000);
    clearTransfer(this.#io);
    await inform(this.#io, `no response after ${seconds} s; waiting for ${awaited}`);
  }
}

/** What keeps the cluster from answering; null if nothing does. */
async function obstacleIn(cluster: ClusterService): Promise<string | null> {
  const [control, members] = await Promise.allSettled([cluster.control(), cluster.members()]);
  // These share the request's connection, so the request itself reports its loss.
  if (control.status === 'rejected' || members.status === 'rejected') return null;
  const { leader, voters } = control.value;
  if (leader === null) {
    const among = voters.length === 0 ? '' : `, which needs a majority of ${voters.join(', ')}`;
    return `the election of a leader${among}`;
  }
  const suspects = members.value.filter(({ status }) => status === 'suspect');
  if (suspects.length === 0) return null;
  return `${suspects.map(({ address }) => address).join(', ')} to answer or to be declared dead`;
}
