/**
 * Completes the HyDFS files of jobs that have ended (`publish.ts`), beside whoever leads jobs: who leads
 * next goes on with what is not complete.
 */
import type { ControlLog } from '../../control/index.ts';
import { type Clock, fault, isFault, type Logger, reasonOf, sleep } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import { type JobPlan, sinksOf } from '../../job/index.ts';
import { readablePlan } from '../jobs/job-disk.ts';
import { publishedName, publishResults } from './publish.ts';

const AGAIN_MS = 1000;

export interface ResultPublisherOptions {
  readonly control: ControlLog;
  readonly fs: FileSystem;
  readonly clock: Clock;
  readonly log: Logger;
}

export class ResultPublisher {
  readonly #options: ResultPublisherOptions;
  readonly #term: number;
  readonly #over = new AbortController();
  readonly #unsubscribe: () => void;
  /** Jobs that were looked at since they ended. */
  readonly #seen = new Set<string>();
  /** Those whose file is not complete. */
  readonly #pending = new Map<string, Promise<void>>();
  /** Those whose results do not fit their file, and why. */
  readonly #failures = new Map<string, string>();

  constructor(options: ResultPublisherOptions) {
    this.#options = options;
    this.#term = options.control.term;
    this.#unsubscribe = options.control.subscribe(() => this.#look());
    this.#look();
  }

  /**
   * Resolves when the file of a job is complete; null when there is nothing to wait for.
   * @throws CONTROL_UNAVAILABLE when somebody else has to complete it
   */
  pending(job: string): Promise<void> | null {
    return this.#pending.get(job) ?? null;
  }

  /** Why the file of a job cannot be written; null if it can. */
  failure(job: string): string | null {
    return this.#failures.get(job) ?? null;
  }

  close(): void {
    this.#over.abort();
    this.#unsubscribe();
  }

  #look(): void {
    for (const record of this.#options.control.state.jobs.values()) {
      const hasEnded = record.state === 'finished' || record.state === 'stopped';
      if (!hasEnded) this.#seen.delete(record.job); // one that takes dead letters in again ends again
      if (!hasEnded || this.#seen.has(record.job)) continue;
      this.#seen.add(record.job);
      this.#failures.delete(record.job);
      const plan = readablePlan(record);
      if (plan === null || sinksOf(plan).every((sink) => publishedName(sink) === null)) continue;
      const published = this.#publish(plan).finally(() => this.#pending.delete(record.job));
      published.catch(() => undefined); // the next leader looks at the job again
      this.#pending.set(record.job, published);
    }
  }

  /** Tries until it is done, or the job is forgotten. @throws CONTROL_UNAVAILABLE */
  async #publish(plan: JobPlan): Promise<void> {
    const { control, fs, clock, log } = this.#options;
    while (control.state.jobs.has(plan.id)) {
      if (this.#over.signal.aborted) {
        throw fault('CONTROL_UNAVAILABLE', { reason: 'another node has become the leader' });
      }
      try {
        return await publishResults(fs, plan, this.#term);
      } catch (error) {
        if (
          isFault(error, 'RESULT_FIELD_NOT_IN_FILE') ||
          isFault(error, 'RESULT_COLUMNS_TOO_MANY')
        ) {
          this.#failures.set(plan.id, error.message);
          return;
        }
        log.warn('cannot write the output file of a job yet; retrying', {
          job: plan.id,
          reason: reasonOf(error),
        });
        await sleep(clock, AGAIN_MS, this.#over.signal);
      }
    }
  }
}
