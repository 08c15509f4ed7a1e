/**
 * Follows each new version until it has replaced its job, or has ended.
 *
 * 1. The database decides the switch, by committing the version's first transaction. The keeper only draws the
 *    consequences from the version's logs, so any later leader or run can do the same.
 * 2. The job is cancelled as replaced once all results are switched, or once the version rests with some of them.
 * 3. A version that fails before that is never resumed, and one whose job has ended is cancelled.
 * 4. The replication slot of whichever has lost is dropped at once. Its record stays until the next edit or run.
 * 5. In a cluster, a followed query that needs wider types gets a new version of the same code.
 */

import type { PackageManifest } from '../../api/index.ts';
import { isLive } from '../../control/index.ts';
import { failpoint, isFault, type Logger, reasonOf, type Timer } from '../../core/index.ts';
import type { JobSpec } from '../../job/index.ts';
import {
  discarded,
  type Ending,
  isResting,
  type JobView,
  replacedBy,
  type StopMode,
  wasReplaced,
} from '../../leader/index.ts';
import { storeWarnings } from '../../worker/index.ts';
import { readManifest } from '../package/job-package.ts';
import { connectorHost, releaseJob } from '../resolve/external-systems.ts';
import { isFollowed } from '../results/open-results.ts';
import { forgetJob } from '../runs/forget-job.ts';
import type { KnownJobs } from '../runs/known-jobs.ts';
import { typesToRebuildWith } from '../runs/narrow-types.ts';
import { hasUnusedOverwrite } from '../runs/rebuild.ts';
import { readablePlan } from '../stored/job-disk.ts';
import type { CodeUpdateOptions } from '../update/code-update.ts';
import { readWritten } from '../update/written-job.ts';
import { switchProgress } from './switch-progress.ts';

/** Between two looks at a version that is being built, and before another try after an error. */
const LOOK_MS = 100;
const RETRY_MS = 2000;

type InTurn = <T>(work: () => Promise<T>) => Promise<T>;

export interface VersionKeeperOptions extends CodeUpdateOptions {
  readonly known: KnownJobs;
  readonly log: Logger;
  /** Starts a new version of `job` with the code of the failed job `filesOf` (5). */
  readonly widen: (request: Widening) => Promise<unknown>;
}

export interface Widening {
  readonly job: string;
  readonly spec: JobSpec;
  readonly manifest: PackageManifest;
  readonly filesOf: string;
  readonly inheritsReplacing: boolean;
}

export class VersionKeeper {
  readonly #options: VersionKeeperOptions;
  readonly #inTurn: InTurn;
  readonly #released = new Set<string>();
  /** The failures that have been considered for a rebuild, by job and time. */
  readonly #considered = new Set<string>();

  /** @param inTurn runs work between submissions. The other methods must be called in turn, unless they say otherwise. */
  constructor(options: VersionKeeperOptions, inTurn: InTurn) {
    this.#options = options;
    this.#inTurn = inTurn;
  }

  /** Settles whenever that may be needed, until the returned function is called. */
  begin(): () => Promise<void> {
    const { control, clock, log } = this.#options;
    let [timer, isOver]: [Timer | null, boolean] = [null, false];
    let looking: Promise<unknown> = Promise.resolve();
    const lookIn = (ms: number): void => {
      if (timer !== null || isOver) return;
      timer = clock.timer(ms, () => {
        timer = null;
        looking = this.#inTurn(look).catch((error: unknown) => {
          log.warn('cannot complete the switch to a new version', { reason: reasonOf(error) });
          lookIn(RETRY_MS);
        });
      });
    };
    const look = async (): Promise<void> => {
      if (isOver) return;
      await this.settle();
      await this.#rebuildFailed();
      if (this.#views().some((view) => view.isPending && !isResting(view.state))) lookIn(LOOK_MS);
    };
    const lookIfNeeded = (): void => {
      const jobs = [...control.state.jobs.values()];
      if (jobs.some(({ spec, state }) => spec.replaces || state === 'failed')) lookIn(0);
    };
    const unsubscribe = control.subscribe(({ command }) => {
      if (command.kind === 'job-submit' || command.kind === 'job-state') lookIfNeeded();
    });
    lookIfNeeded();
    return async () => {
      isOver = true;
      unsubscribe();
      timer?.cancel();
      await looking;
    };
  }

  /** Brings the control log up to date with what the versions have done (1). */
  async settle(): Promise<void> {
    for (const view of this.#views()) {
      if (view.isPending) await this.#advance(view);
      else if (wasReplaced(view) && !isLive(view.state)) await this.#release(view);
    }
  }

  /** Forgets the jobs that a new version of `old` has made obsolete. Returns warnings. */
  async forgetObsolete(old: JobView): Promise<string[]> {
    const { known } = this.#options;
    // A command may still be watching the last of those.
    const obsolete = known.pending(old.job).slice(0, -2);
    const warnings: string[] = [];
    for (const view of [...obsolete, ...known.named(old.name).filter(wasReplaced)])
      warnings.push(...(await this.forget(view)));
    return warnings;
  }

  /** Cancels the version of `job` that is being built, if there is one, and then runs `work`. */
  async discardFor<T>(job: string, ending: Ending, work: () => Promise<T>): Promise<T> {
    const { known, leader } = this.#options;
    const building = known.pending(job).find(({ state }) => isLive(state));
    if (building === undefined) return work();
    return leader.cancelFor(building.job, ending, () => this.#release(building).then(work));
  }

  discard(job: string, ending: Ending): Promise<void> {
    return this.discardFor(job, ending, async () => undefined);
  }

  /** Forgets a job that has ended, and first its versions, which would otherwise stand for it. Returns warnings. */
  async forget(view: JobView): Promise<string[]> {
    const { known } = this.#options;
    await this.discard(view.job, discarded('its job was removed'));
    const warnings: string[] = [];
    for (const each of [...known.pending(view.job), view]) {
      warnings.push(...(await forgetJob(this.#options, known.planOf(each.job), each)));
      this.#released.delete(each.job);
    }
    return warnings;
  }

  /** Discards the version that `job` is building, and says what is left to stop. It takes its own turn. */
  async beforeStop(job: string, mode: StopMode): Promise<{ view: JobView; mode: StopMode }> {
    const { known } = this.#options;
    const found = known.find(job);
    if (!found.isPending && known.pending(found.job).length === 0) return { view: found, mode };
    return this.#inTurn(async () => {
      await this.settle();
      const view = known.find(job);
      const isBuilding = known.pending(view.job).some(({ state }) => isLive(state));
      await this.discard(view.job, discarded('its job was stopped'));
      // Draining would switch to a version, and would run the edited scripts of a job that rests.
      const cannotDrain = view.isPending || (isBuilding && isResting(view.state));
      return { view, mode: cannotDrain ? 'now' : mode };
    });
  }

  /** Suspends a job together with its new version. It needs no turn. */
  async suspend({ job }: JobView): Promise<JobView> {
    const { leader } = this.#options;
    const versions = this.#views().filter((one) => one.replaces === job && !isResting(one.state));
    const jobs = [job, ...versions.map((one) => one.job)];
    const [view] = await Promise.all(jobs.map((each) => leader.suspend(each)));
    return view;
  }

  #views(): JobView[] {
    return this.#options.leader.jobs();
  }

  async #advance(version: JobView): Promise<void> {
    const { leader, fs, known } = this.#options;
    if (version.state === 'cancelling' || this.#released.has(version.job)) return;
    if (version.state === 'cancelled') return this.#release(version);
    const old = known.find(version.replaces ?? '');
    const canResume = isLive(old.state) || old.state === 'failed';
    if (!canResume || known.record(old.job).draining) {
      // A version is cancelled when the job that it would replace has ended (3).
      await this.discard(old.job, discarded('its job has ended'));
      return this.#release(version);
    }
    const isLast = known.pending(old.job).at(-1)?.job === version.job;
    const progress = isLast ? await switchProgress(fs, known.planOf(version.job)) : 'none';
    if (progress === 'all' || (progress === 'some' && isResting(version.state))) {
      failpoint('version.switched');
      // The version has switched all the results that it will, so it replaces the job (2).
      await leader.cancelFor(old.job, replacedBy(version.job), () => this.#release(old));
    } else if (version.state === 'failed') await this.#release(version);
  }

  /** Drops the replication slot of a replaced job or an abandoned version, but keeps its record (4). */
  async #release({ job, name }: JobView): Promise<void> {
    if (this.#released.has(job)) return;
    failpoint('version.before-release');
    const host = connectorHost(this.#options, job);
    const problems = await releaseJob(this.#options.known.planOf(job), 'sources', host);
    this.#released.add(job);
    for (const problem of problems) await this.#warn(name, problem);
  }

  /** 5. A local job is rebuilt by its run. */
  async #rebuildFailed(): Promise<void> {
    const { fs, known, widen } = this.#options;
    for (const view of this.#views().filter(({ state }) => state === 'failed')) {
      const failure = `${view.job} ${view.endedAt}`;
      const plan = this.#considered.has(failure) ? null : readablePlan(known.record(view.job));
      if (plan?.spec.names !== 'hydfs' || !isFollowed(plan)) continue;
      const old = view.isPending ? known.find(view.replaces ?? '') : view;
      const last = known.pending(old.job).at(-1);
      const isDue =
        last === undefined || (view.isPending ? last.job === view.job : last.state === 'failed');
      const wider = isDue ? await typesToRebuildWith(fs, plan, view) : null;
      const written = wider && (await readWritten(fs, view));
      const manifest = written && (await readManifest(fs, view.job, plan.spec.code?.id));
      if (written && manifest && known.find(view.name).job === old.job) {
        const request = { job: old.job, spec: written.spec, manifest, filesOf: view.job };
        const inheritsReplacing = await hasUnusedOverwrite(fs, plan);
        await widen({ ...request, inheritsReplacing }).catch((error: unknown) => {
          if (!isFault(error) || error.code === 'CONTROL_UNAVAILABLE') throw error;
          return this.#warn(view.name, `the query was not rebuilt: ${error.message}`);
        });
      }
      this.#considered.add(failure);
    }
  }

  #warn(name: string, message: string): Promise<void> {
    const { fs, known, log } = this.#options;
    log.warn(message, { name });
    return storeWarnings(fs, known.find(name).job, [{ topic: message, message }]);
  }
}
