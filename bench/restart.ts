/**
 * How long a job's output pauses when one of three nodes restarts: after SIGTERM with --stay-member, and after SIGKILL.
 * The target is that a planned restart pauses for at most half as long.
 *
 *   [RAINSTORM_BIN=bin/rainstorm] node bench/restart.ts [--small]
 *
 * A round stops a node, starts it again `DOWN_MS` later, and ends when replicas and tasks are back on it. Its pause is the
 * longest time in which the output file did not grow, as another node sees it. Not measured: a network, large state.
 */
import { present, sleep, systemClock } from '../src/core/index.ts';
import { Cluster, type ClusterProcess, LONG_MS } from '../test/cluster/cluster.ts';
import { ClusterJob } from '../test/cluster/cluster-job.ts';
import { until } from '../test/helpers/poll.ts';
import { benchOptions, machineLine, median, printTable } from './harness.ts';

const ROUNDS = benchOptions().small ? 1 : 3;
/** A quick reboot. */
const DOWN_MS = 5000;
const POLL_MS = 20;

/** The longest pause in the job's output until `signal` aborts. */
async function longestPause(
  job: ClusterJob,
  observer: ClusterProcess,
  signal: AbortSignal,
): Promise<number> {
  const service = await observer.serve();
  let longest = 0;
  let last = { length: 0, at: systemClock.now() };
  while (!signal.aborted) {
    const { length } = await service.stat(`${job.title}.txt`);
    longest = Math.max(longest, systemClock.now() - last.at);
    if (length > last.length) last = { length, at: systemClock.now() };
    await sleep(systemClock, POLL_MS);
  }
  await service.close();
  return longest;
}

async function restart(
  cluster: Cluster,
  job: ClusterJob,
  node: ClusterProcess,
  signal: NodeJS.Signals,
): Promise<void> {
  node.signal(signal);
  await node.ended;
  await sleep(systemClock, DOWN_MS);
  await cluster.restart(node);
  const hasTaskAgain = async (): Promise<boolean> =>
    (await job.tasks()).some(({ vm, state }) => vm === node.address && state === 'running');
  await until(hasTaskAgain, { what: 'a task on the restarted node', deadlineMs: LONG_MS });
  await cluster.whole();
  await job.readsMore(100);
}

async function round(
  cluster: Cluster,
  job: ClusterJob,
  role: string,
  signal: NodeJS.Signals,
): Promise<number> {
  const leader = await cluster.leader();
  const [follower, observer] = cluster.living.filter((node) => node !== leader);
  const over = new AbortController();
  const node = role === 'leader' ? leader : follower;
  const [pause] = await Promise.all([
    longestPause(job, present(observer, 'three nodes run'), over.signal),
    restart(cluster, job, node, signal).finally(() => over.abort()),
  ]);
  return pause;
}

const cluster = await Cluster.make(['--stay-member']);
try {
  await cluster.grow(3);
  await cluster.voters(3);
  await cluster.whole();
  // With one task for each stage, any task that pauses stops all output.
  const job = await ClusterJob.submit(cluster, {
    name: 'count',
    seed: 1,
    lines: 100_000,
    rate: 100,
    tasks: 1,
  });
  await job.writes(1);
  const rows: string[][] = [];
  for (const role of ['follower', 'leader']) {
    const planned: number[] = [];
    const killed: number[] = [];
    for (let count = 0; count < ROUNDS; count++) {
      planned.push(await round(cluster, job, role, 'SIGTERM'));
      killed.push(await round(cluster, job, role, 'SIGKILL'));
    }
    const seconds = [planned, killed].map((pauses) => `${(median(pauses) / 1000).toFixed(2)} s`);
    rows.push([role, ...seconds, (median(planned) / median(killed)).toFixed(2)]);
  }
  console.log(machineLine());
  printTable(['node', 'planned restart', 'kill', 'ratio'], rows);
  console.log(await job.drainsExactly());
} finally {
  await cluster.close();
}
