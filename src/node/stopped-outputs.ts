/** Completes the output files of stopped jobs that have no `rainstorm run` to write them. */
import type { GuestHost, JobService } from '../api/index.ts';
import type { JobManager } from '../job-manager/index.ts';

export class StoppedOutputs {
  readonly #jobs: JobManager;
  readonly #hasRun: (name: string) => boolean;
  /** By job name, its last completion. They take turns, because a file has one writer. */
  readonly #writing = new Map<string, Promise<void>>();

  /** @param hasRun whether a run, in any process, writes the results of the job of this name */
  constructor(jobs: JobManager, hasRun: (name: string) => boolean) {
    this.#jobs = jobs;
    this.#hasRun = hasRun;
  }

  /** As `JobManager.completeExport`, unless the job has a run. */
  async complete(job: string): Promise<void> {
    const { name } = await this.#jobs.job(job);
    if (this.#hasRun(name)) return;
    const done = this.#whenWritten(name).then(() => this.#jobs.completeExport(job));
    this.#writing.set(name, done);
    await done;
  }

  /** `service` for one command: its watch of a job that it has stopped ends once the files are complete. */
  forCommand<S extends JobService>(service: S): S {
    const stopped = new Set<string>();
    const complete = this.complete.bind(this);
    const changed: Pick<JobService, 'stop' | 'watch'> = {
      stop: async (job, mode) => {
        const view = await service.stop(job, mode);
        if (!this.#hasRun(view.name)) stopped.add(view.job);
        return view;
      },
      async *watch(job, signal) {
        yield* service.watch(job, signal);
        if (stopped.has(job) && !signal?.aborted) await complete(job);
      },
    };
    return { ...service, ...changed };
  }

  /** `host` for one guest, which must not open files that are still being completed. */
  forGuest(host: GuestHost): GuestHost {
    return {
      ...host,
      submit: async (request) => {
        await this.#whenWritten(request.spec.name);
        // A completion may still begin until the guest has become the job's home.
        return host.submit(request).finally(() => this.#whenWritten(request.spec.name));
      },
    };
  }

  async close(): Promise<void> {
    await Promise.allSettled(this.#writing.values());
  }

  async #whenWritten(name: string): Promise<void> {
    await Promise.allSettled([this.#writing.get(name)]); // `complete` reports the error
  }
}
