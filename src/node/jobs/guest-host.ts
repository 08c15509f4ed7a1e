/**
 * Runs the jobs of other processes that use the data directory of this one.
 *
 * 1. A job is suspended when its guest has exited, however that happened: nobody writes its results. If
 *    another guest has resumed the job before that is noticed, the job goes on.
 * 2. Its operators see the environment of the guest.
 * 3. Before the host exits, the job commits what its operators are working on. The guest then resumes it
 *    in the next owner of the data directory, without repeating a record.
 */
import { type Clock, fault, isFault, type Random, randomId } from '../../core/index.ts';
import type { FileSystem, FileWriter } from '../../hydfs/index.ts';
import { isResting, type Leader } from '../../leader/index.ts';
import type { GuestHost, GuestRequest, Submitted } from '../api/index.ts';
import { clientOf } from './client-versions.ts';
import type { JobManager } from './job-manager.ts';
import type { OperatorCommands } from './operators.ts';

export interface GuestHostOptions {
  readonly jobs: JobManager;
  readonly fs: FileSystem;
  readonly operators: OperatorCommands;
  readonly random: Random;
  readonly clock: Clock;
}

/** The newest submission of each job that runs for a guest. */
type Holders = Map<string, GuestRequest>;

export interface Guests {
  /** Makes what one guest is served. */
  host(): GuestHost;
  /** 3. */
  handOver(leader: Leader): Promise<void>;
}

export function guestHosts(options: GuestHostOptions): Guests {
  const holders: Holders = new Map();
  return {
    host: () => guestHost(options, holders),
    async handOver(leader) {
      const running = leader
        .jobs()
        .filter(({ job, state }) => holders.has(job) && !isResting(state));
      // A job that cannot be suspended is ending, or recovers as after a crash.
      await Promise.allSettled(running.map(({ job }) => leader.handOver(job)));
    },
  };
}

function guestHost(options: GuestHostOptions, holders: Holders): GuestHost {
  const { jobs, fs, operators, clock } = options;
  const writers = new Map<string, FileWriter>();
  const keyOf = (...parts: readonly unknown[]): string => JSON.stringify(parts);
  return {
    unfinished: (spec) => jobs.unfinished(spec),
    readsStdin: (spec, environment) => operators.readsStdin(spec, clock, environment),
    submitGuest: (request, signal) => submitted(options, holders, request, signal),
    createFile: (name, token) => fs.create(name, token),
    replaceFile: (name, writer, epoch) => fs.remove(name, { writer, epoch }),
    async openWriter(name, writer, epoch, { create = false, creation }) {
      const options = creation === undefined ? { create } : { create, creation };
      const opened = await fs.openWriter(name, writer, epoch, options);
      writers.set(keyOf(name, writer, epoch), opened);
      return opened.position;
    },
    async write(name, writer, epoch, seq, meta, parts) {
      const opened = writers.get(keyOf(name, writer, epoch));
      if (opened === undefined) throw fault('WRITER_NOT_OPEN', { name, writer, epoch, newest: 0 });
      await opened.append({ seq, parts, meta });
    },
  };
}

async function* submitted(
  { jobs, operators, random }: GuestHostOptions,
  holders: Holders,
  request: GuestRequest,
  signal: AbortSignal | undefined,
): AsyncGenerator<Submitted> {
  const { environment, id = randomId(random), ...rest } = request;
  const before =
    request.retry === undefined
      ? await jobs.unfinished(request.spec)
      : (await jobs.job(request.retry.job)).job;
  const resumed = before !== null && isResting((await jobs.job(before)).state) ? [before] : [];
  for (const job of [id, ...resumed]) await operators.runIn(job, environment); // 2
  const answer = await jobs
    .submit({ ...rest, id, client: clientOf(request) })
    .catch(async (error: unknown) => {
      await operators.forget(id);
      throw error;
    });
  const { job } = answer;
  if (job !== id) await operators.forget(id);
  if (answer.kind === 'unchanged' || (answer.kind === 'retried' && answer.atWork)) {
    yield answer; // this request started nothing, so the job stays with the process that runs it
    return;
  }
  holders.set(job, request);
  try {
    yield answer;
    if (signal?.aborted === false) {
      await new Promise((resolve) => signal.addEventListener('abort', resolve, { once: true }));
    }
  } finally {
    if (holders.get(job) === request) {
      holders.delete(job);
      await jobs.suspend(job).catch((error: unknown) => {
        if (!isFault(error, 'JOB_STATE_REFUSED')) throw error; // it has ended
      });
    }
  }
}
