/** Whether a cluster has recovered from the restart of one node, so that it can lose the next. Pure. */
import * as z from 'zod';
import { parseJson } from './health.ts';
import type { RemoteFacts } from './remote-script.ts';

/** The `--json` output of these commands, as far as every release prints it. */
const statusSchema = z.object({
  members: z
    .array(z.object({ id: z.string(), address: z.string(), status: z.string() }))
    .readonly(),
  voters: z.object({
    leader: z.string().nullable(),
    voters: z.array(z.string()).readonly(),
    nodes: z.array(z.string()).readonly(),
  }),
  points: z.object({ points: z.number(), health: z.object({ complete: z.number() }) }),
  jobs: z.array(
    z.object({
      job: z.string(),
      name: z.string(),
      state: z.string(),
      reason: z.string().nullable(),
    }),
  ),
  tasks: z.array(z.object({ job: z.string(), state: z.string() })),
});

export type ClusterStatus = z.infer<typeof statusSchema>;

export const STATUS_COMMANDS = Object.keys(statusSchema.shape);

/** States of a task whose node is gone, or that has not replayed its log yet. */
const STARTING = ['waiting', 'assigned', 'ordered', 'starting', 'recovering'];

/** Null unless the node has answered every one of `STATUS_COMMANDS`. */
export function readStatus(facts: RemoteFacts): ClusterStatus | null {
  const answers = STATUS_COMMANDS.map((name) => [name, parseJson(facts.get(name) ?? '')]);
  return statusSchema.safeParse(Object.fromEntries(answers)).data ?? null;
}

/**
 * What to wait for before a node may be stopped; null when there is nothing.
 * @param before the status before the last restart. A job that was stuck then is not waited for.
 * @param votersMax the value of `--voters`
 */
export function pendingRecovery(
  now: ClusterStatus,
  before: ClusterStatus,
  votersMax: number,
): string | null {
  const { leader, voters, nodes } = now.voters;
  if (leader === null) return 'a leader';
  const alive = now.members.filter(({ status }) => status === 'alive');
  const joining = alive.find(({ id }) => !nodes.includes(id));
  if (joining !== undefined) return `${joining.address} to be admitted`;
  const down = voters.find((voter) => !alive.some(({ address }) => address === voter));
  if (down !== undefined) return `the voter ${down}`;
  // A node that leaves gives up its vote, which makes the number even until it has caught up again.
  const usual = before.voters.voters.length | 1;
  const wanted = Math.min(usual, votersMax, (alive.length - 1) | 1);
  if (voters.length < wanted) return `voters (${voters.length} of ${wanted})`;
  const { points, health } = now.points;
  if (health.complete < points) return `replicas (${health.complete} of ${points} points complete)`;
  for (const { job, name, state } of now.jobs) {
    const wasRunning = stateOf(before, job) === 'running' && startingTasks(before, job) === 0;
    const count = state === 'running' && wasRunning ? startingTasks(now, job) : 0;
    if (count > 0)
      return `job ${name} (${count} of its tasks ${count === 1 ? 'is' : 'are'} restarting)`;
  }
  return null;
}

/** Describes a job that has failed since `before`; null when none has. */
export function newFailure(now: ClusterStatus, before: ClusterStatus): string | null {
  const failed = now.jobs.find(
    ({ job, state }) => state === 'failed' && (stateOf(before, job) ?? 'failed') !== 'failed',
  );
  if (failed === undefined) return null;
  return `job ${failed.name} failed (${failed.reason?.split('\n', 1)[0]})`;
}

function stateOf({ jobs }: ClusterStatus, id: string): string | undefined {
  return jobs.find(({ job }) => job === id)?.state;
}

function startingTasks({ tasks }: ClusterStatus, id: string): number {
  return tasks.filter(({ job, state }) => job === id && STARTING.includes(state)).length;
}
