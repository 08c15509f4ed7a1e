/**
 * Rebuilds a resting job whose steps were edited (`update/old-rows.ts`).
 *
 * 1. A followed job gets a new version. A new run takes the place of any other.
 * 2. A job that starts from a savepoint is restored first, so that it takes over the saved job's tables and replication
 *    slots. It is marked as outdated by then, so the same command completes the rebuild after a crash.
 */
import type { SubmitRequest, Submitted } from '../../api/index.ts';
import { fault, isFault, randomId } from '../../core/index.ts';
import { isResting, type JobView } from '../../leader/index.ts';
import { copyUploads } from '../accept/uploaded-inputs.ts';
import { copyPackage } from '../package/job-package.ts';
import { isFollowed } from '../results/open-results.ts';
import type { ResumeOptions } from '../resume/resume-job.ts';
import { inheritInput, planRebuild } from '../runs/rebuild.ts';
import { isOutdated } from '../runs/script-versions.ts';
import { rebuildNote, refusalOf } from '../update/old-rows.ts';
import { readWritten } from '../update/written-job.ts';
import { SUPERSEDED } from './edit-job.ts';
import type { VersionKeeper } from './version-keeper.ts';

export type Started = Extract<Submitted, { kind: 'new' }>;

export interface EditRebuilderOptions extends ResumeOptions {
  readonly keeper: VersionKeeper;
  /** Accepts and submits a new job. */
  readonly start: (id: string, request: SubmitRequest) => Promise<Started>;
}

export class EditRebuilder {
  readonly #options: EditRebuilderOptions;

  constructor(options: EditRebuilderOptions) {
    this.#options = options;
  }

  /** Rebuilds the job that `request` has failed to continue. @throws `error`, unless it asks for that */
  async after(error: unknown, request: SubmitRequest): Promise<Started> {
    if (!isFault(error, 'EDIT_NEEDS_REBUILD')) throw error;
    const { fs, known, random } = this.#options;
    const view = known.find(request.retry?.job ?? request.spec.name);
    const spec = request.retry ? (await readWritten(fs, view))?.spec : request.spec;
    if (spec === undefined || !isResting(view.state)) throw error;
    const { id = randomId(random) } = request;
    const started = await this.#rebuild(view, id, { ...request, spec }).catch(refusalOf(error));
    return withNotes([rebuildNote(error)], started);
  }

  /** `restored`, or the job that rebuilds it (2). */
  async ifOutdated(restored: Started, request: SubmitRequest): Promise<Started> {
    const { fs, known, leader, random } = this.#options;
    const { job, notes = [] } = restored;
    if (request.savepoint === undefined || !(await isOutdated(fs, job))) return restored;
    const begun = leader.jobs().findLast(({ replaces }) => replaces === job);
    if (begun !== undefined) return { kind: 'new', job: begun.job }; // a repeated request
    if (!isResting(known.find(job).state)) await leader.suspend(job);
    return withNotes(notes, await this.#rebuild(known.find(job), randomId(random), request));
  }

  /** 1. @throws VERSION_REFUSED, and what accepting a job throws */
  async #rebuild(view: JobView, id: string, request: SubmitRequest): Promise<Started> {
    const { fs, known, keeper, operators, start } = this.#options;
    const { spec, overwrite, manifest, client, ownOnly } = request;
    const plan = known.planOf(view.job);
    if (isFollowed(plan)) {
      const version = { id, spec, overwrite, manifest, filesOf: view.job };
      const { job, notes } = await keeper.discardFor(view.job, SUPERSEDED, () =>
        keeper.start(view, version),
      );
      return { kind: 'new', job, notes };
    }
    const rebuilt = await planRebuild(fs, plan);
    if ('obstacle' in rebuilt) throw fault('VERSION_REFUSED', rebuilt);
    await inheritInput(fs, id, { plan, rebuilt });
    const environment = operators.environmentOf?.(view.job);
    if (environment !== undefined) await operators.runIn?.(id, environment);
    if (manifest !== undefined) await copyPackage(fs, id, { from: view.job, manifest });
    const { uploads } = await copyUploads(fs, plan.spec, id);
    return start(id, { id, spec, overwrite, manifest, client, ownOnly, uploads, restart: true });
  }
}

function withNotes(notes: readonly string[], started: Started): Started {
  return { ...started, notes: [...notes, ...(started.notes ?? [])] };
}
