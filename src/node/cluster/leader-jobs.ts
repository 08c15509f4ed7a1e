/**
 * The jobs of the leader, asked from any node.
 *
 *   J1  A request that finds no leader, or one that changes, is repeated for `PATIENCE_MS` plus
 *       `--dead-after`; then an error says what is missing.
 *   J2  A request is passed on once: the node that is asked as the leader answers or refuses.
 *   J3  A watcher goes on watching under the next leader.
 */

import { type JobService, jobRequests, remote } from '../../api/index.ts';
import { type Clock, fault, isFault, reasonOf, sleep } from '../../core/index.ts';
import { isResting, type JobView } from '../../leader/index.ts';
import { openRpc, type Transport } from '../../transport/index.ts';

/** Longer than an election on a slow machine. */
const PATIENCE_MS = 20_000;
const RETRY_MS = 200;
/** Begins the names of requests to the leader, which any node would answer without it. */
export const LEADER_PREFIX = 'leader.';

export interface LeaderJobsOptions {
  /** the jobs that are led from here, if any are */
  readonly here: () => JobService | null;
  /** address of the leader; null while none is known */
  readonly leader: () => string | null;
  /** An election may wait this long for a silent leader. */
  readonly deadAfterMs: number;
  readonly transport: Transport;
  readonly clock: Clock;
}

export class LeaderJobs {
  readonly #options: LeaderJobsOptions;
  readonly #over: AbortSignal;

  /** @param over aborts when nothing is asked any more */
  constructor(options: LeaderJobsOptions, over: AbortSignal) {
    this.#options = options;
    this.#over = over;
  }

  /**
   * Retries for `PATIENCE_MS` while the leader is missing or changes (J1). @throws LEADER_MISSING
   */
  async ask<T>(work: (jobs: JobService) => T | Promise<T>): Promise<T> {
    const { clock } = this.#options;
    let until: number | undefined;
    for (;;) {
      const began = clock.now();
      try {
        return await this.#askOnce(work);
      } catch (error) {
        // A leader may have worked on a savepoint or an update for longer than that, also in a retry.
        if (until === undefined || clock.now() - began >= PATIENCE_MS) until = this.#deadline();
        await this.#pause(error, until);
      }
    }
  }

  /** Watches a job across changes of leader (J3). */
  async *watch(job: string, signal?: AbortSignal): AsyncGenerator<JobView> {
    const { job: id } = await this.ask((jobs) => jobs.job(job));
    let until = this.#deadline();
    while (signal?.aborted !== true) {
      try {
        for await (const view of this.#streamOnce((jobs) => jobs.watch(id, signal))) {
          until = this.#deadline();
          yield view;
          if (isResting(view.state)) return;
        }
      } catch (error) {
        await this.#pause(error, until);
      }
    }
  }

  /** Waits for a leader as `ask` does, but fails if that one is lost before the end. */
  async *stream<T>(work: (jobs: JobService) => AsyncIterable<T>): AsyncGenerator<T> {
    await this.ask((jobs) => jobs.jobs());
    yield* this.#streamOnce(work);
  }

  #deadline(): number {
    return this.#options.clock.now() + PATIENCE_MS + this.#options.deadAfterMs;
  }

  /** Waits before the next try; throws what no waiting mends. */
  async #pause(error: unknown, until: number): Promise<void> {
    const { clock } = this.#options;
    if (!isPassing(error) || this.#over.aborted) throw error;
    if (clock.now() >= until) throw fault('LEADER_MISSING', { reason: reasonOf(error) }, error);
    await sleep(clock, RETRY_MS, this.#over);
  }

  async #askOnce<T>(work: (jobs: JobService) => T | Promise<T>): Promise<T> {
    const here = this.#options.here();
    if (here !== null) return work(here);
    const { jobs, close } = await this.#reach();
    try {
      return await work(jobs);
    } finally {
      close();
    }
  }

  async *#streamOnce<T>(work: (jobs: JobService) => AsyncIterable<T>): AsyncGenerator<T> {
    const here = this.#options.here();
    if (here !== null) return yield* work(here);
    const { jobs, close } = await this.#reach();
    try {
      yield* work(jobs);
    } finally {
      close();
    }
  }

  async #reach(): Promise<{ jobs: JobService; close(): void }> {
    const { leader, transport } = this.#options;
    const address = leader();
    if (address === null) throw fault('CONTROL_UNAVAILABLE', { reason: 'no leader is known' });
    const connection = await transport.connect(address, this.#over);
    const jobs = remote<JobService>(jobRequests, openRpc(connection), LEADER_PREFIX);
    return { jobs, close: () => connection.close() };
  }
}

/** True for faults that end when a leader can be reached. */
function isPassing(error: unknown): boolean {
  return (
    isFault(error, 'CONTROL_UNAVAILABLE') ||
    isFault(error, 'PEER_UNREACHABLE') ||
    isFault(error, 'PEER_LOST') ||
    isFault(error, 'PEER_CLOSED') ||
    isFault(error, 'PEER_SILENT')
  );
}
