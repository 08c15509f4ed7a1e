/**
 * Serves requests about jobs, on the node of the leader that runs them.
 *
 * Invariants
 *   B1  Submissions are handled one at a time, so the checks of one stay valid until it is done.
 *   B2  A repeated submission with the id of an existing job returns that job, so a client that has lost
 *       the reply can retry.
 *   B3  No other job or file is changed before this node has confirmed that it still leads, and an output
 *       file is cleared only when no earlier job writes to it any more.
 *   B4  A run is removed only when the next one of its name is submitted, so a crash in between loses
 *       nothing.
 */

import type {
  FoundLogs,
  HotKeyView,
  JobService,
  JobSize,
  LogPart,
  RetryRequest,
  StageSample,
  StateQuery,
  SubmitRequest,
  Submitted,
  TakenSavepoint,
  Updated,
  UpdateRequest,
} from '../api/index.ts';
import { tagConnectors } from '../connectors/index.ts';
import type { ControlLog, JobRecord } from '../control/index.ts';
import { isLive, type JobState } from '../control/index.ts';
import { type Clock, fault, type Logger, type Random, randomId } from '../core/index.ts';
import type { FileSystem } from '../hydfs/index.ts';
import {
  checkControlLog,
  decodeJobSpec,
  type JobSpec,
  notesOnOldNodes,
  planJob,
  specFingerprint,
  withPythonApi,
} from '../job/index.ts';
import {
  endedAtSavepoint,
  isResting,
  type JobView,
  type Leader,
  STARTED_OVER,
  type StopMode,
  type TaskView,
} from '../leader/index.ts';
import { type TraceStep, traceTuple, type Verdict, verifyJob } from '../verify/index.ts';
import { type AcceptedJob, acceptJob } from './accept/accept-job.ts';
import { confirmLeadership, unlessRefused } from './accept/unless-refused.ts';
import { checkUploads, copyUploads, requireInputs } from './accept/uploaded-inputs.ts';
import { checkOperators } from './package/check-operators.ts';
import { checkClient, checkRetryClient, withDataFormat } from './package/client-versions.ts';
import type { JobOperators } from './package/operators.ts';
import { checkSources } from './resolve/checks.ts';
import { connectorHost, inheritDelivered, releaseJob } from './resolve/external-systems.ts';
import { openJob } from './resolve/resolve-job.ts';
import { completeResults } from './results/open-results.ts';
import { followMove } from './resume/moved-job.ts';
import { adoptBrought, unfinishedFault } from './resume/resume-job.ts';
import { retrySteps } from './resume/retry-steps.ts';
import { continueNarrowJob, narrowJob, withStoredStageName } from './resume/widen-job.ts';
import { LetterRetry } from './retry/letter-retry.ts';
import { acceptRerun, copyInputs } from './retry/rerun.ts';
import { prepareSinks } from './runs/accept-sinks.ts';
import { checkEarlierRun } from './runs/earlier-run.ts';
import { destinationTaken, isSameJob, KnownJobs } from './runs/known-jobs.ts';
import { withoutPredecessors } from './runs/rebuild.ts';
import { storeScripts } from './runs/script-versions.ts';
import { withUploadedSavepoint } from './savepoints/restore.ts';
import { showState } from './savepoints/show-state.ts';
import { takeSavepoint } from './savepoints/take-savepoint.ts';
import { JobDisk, readablePlan } from './stored/job-disk.ts';
import type { NodeTasks } from './stored/node-tasks.ts';
import { forgetUnreadable } from './stored/unreadable-jobs.ts';
import { checkQueries } from './update/check-state.ts';
import { resumeOrReplace, resumeVersion, updateOrReplace } from './versions/edit-job.ts';
import { EditRebuilder, type Started } from './versions/edit-rebuilder.ts';
import { VersionKeeper } from './versions/version-keeper.ts';

interface Checked extends AcceptedJob {
  readonly rivals: readonly JobView[];
  readonly warnings: string[];
}

/** Runs a submission, with work of its own that no other submission may come between (B1). */
type Around = (submit: () => Promise<Submitted>) => Promise<Submitted>;

/** States of jobs at work for which no process waits any more. */
const leaving: readonly JobState[] = ['suspending', 'cancelling'];

export interface JobManagerOptions {
  readonly leader: Leader;
  readonly control: ControlLog;
  readonly fs: FileSystem;
  readonly operators: JobOperators;
  /** the tasks of this node */
  readonly here: NodeTasks;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  /** Jobs at work belong to the processes that wait for them: none is ended for another one. */
  readonly sparesWorking?: boolean;
  readonly specBytesMax?: number;
  readonly spillFolder?: string;
}

export class JobManager implements JobService {
  readonly #options: JobManagerOptions;
  /** ends when the last submission is dealt with (B1) */
  #turn: Promise<unknown> = Promise.resolve();
  readonly #disk: JobDisk;
  readonly #known: KnownJobs;
  readonly #letters: LetterRetry;
  readonly #versions: VersionKeeper;
  readonly #rebuilder: EditRebuilder;

  constructor(options: JobManagerOptions) {
    this.#options = options;
    this.#known = new KnownJobs(options);
    this.#letters = new LetterRetry(options);
    this.#disk = new JobDisk(options);
    this.#versions = new VersionKeeper(this.#parts, (work) => this.#inTurn(work));
    this.#rebuilder = new EditRebuilder({
      ...this.#parts,
      keeper: this.#versions,
      start: (id, request) => this.#start(id, request, this.#known),
    });
  }

  /** Completes the switches to new versions by itself, until the returned function is called. */
  keepVersions(): () => Promise<void> {
    return this.#versions.begin();
  }

  get #parts() {
    return { ...this.#options, known: this.#known, letters: this.#letters };
  }

  /**
   * Starts `spec` as a new job, or resumes it if it is unfinished.
   * @throws JOB_UNFINISHED, JOB_AT_WORK, JOB_NAME_AT_WORK, DESTINATION_TAKEN, DESTINATION_EXISTS, SOURCE_MISSING, OPERATOR_NOT_FOUND, ...
   */
  submit(request: SubmitRequest, around: Around = (submit) => submit()): Promise<Submitted> {
    const submit = async (): Promise<Submitted> => {
      const spec = tagConnectors(request.spec);
      const named = { ...request, spec: request.restart ? spec : await this.#named(spec) };
      const submitted = await this.#submit(named).catch((error: unknown) =>
        this.#rebuilder.after(error, named),
      );
      return submitted.kind === 'new' ? this.#rebuilder.ifOutdated(submitted, named) : submitted;
    };
    return this.#inTurn(() =>
      withUploadedSavepoint(this.#options.fs, request, () => around(submit)),
    );
  }

  savepoint(job: string, isFinal: boolean): Promise<TakenSavepoint> {
    return this.#inTurn(async () => {
      await confirmLeadership(this.#options);
      await this.#versions.settle();
      return takeSavepoint(this.#parts, job, isFinal);
    });
  }

  state(query: StateQuery): AsyncIterable<Uint8Array> {
    return showState(this.#parts, query);
  }

  update(request: UpdateRequest): Promise<Updated> {
    return this.#inTurn(async () => {
      await confirmLeadership(this.#options);
      return updateOrReplace(this.#parts, this.#versions, request);
    });
  }

  /** Serializes submissions, so that their checks stay valid until they finish (B1). */
  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    const done = this.#turn.then(work);
    this.#turn = done.catch(() => undefined); // reported to the caller
    return done;
  }

  async #submit(request: SubmitRequest): Promise<Submitted> {
    const { spec, overwrite, restart, retry } = request;
    const { jobs } = await confirmLeadership(this.#options);
    if (request.id !== undefined && jobs.has(request.id)) return { kind: 'new', job: request.id };
    if (retry !== undefined) return this.#retry(request, retry);
    await forgetUnreadable(this.#options);
    await this.#endCancelled(spec.name);
    await this.#versions.settle();
    const moved = this.#known.unfinished(spec);
    if (moved !== null) await followMove(this.#options, this.#known.record(moved.job), spec);
    const before = this.#known.unfinished(spec);
    if (before !== null)
      this.#spare([before, ...this.#known.pending(before.job)], 'JOB_NAME_AT_WORK');
    const building = before && !restart && (await resumeVersion(this.#parts, before, request));
    if (building) return building;
    const next = await continueNarrowJob(this.#parts, request);
    if (next !== null && 'kind' in next) return next;
    if (next !== null) {
      const known = new KnownJobs({ ...this.#options, rebuilt: next.replaces });
      return this.#start(next.request.id, next.request, known);
    }
    const same = before !== null && isSameJob(before, spec);
    if (before !== null && same && !restart) {
      checkClient(request.client, this.#known.planOf(before.job).spec);
      const resumed = await resumeOrReplace(this.#parts, this.#versions, before, request);
      if (resumed === null) return this.#submit({ ...request, restart: true });
      // A crash just after its submission has left the run before it, possibly with a replication slot.
      const left = await this.#forgetOthers(this.#known, spec.name, before.job);
      if (resumed.kind !== 'resumed' || left.length === 0) return resumed;
      const notes = [...left.map((text) => `warning: ${text}`), ...(resumed.notes ?? [])];
      return { ...resumed, notes };
    }
    const fromScratch = restart || overwrite;
    if (before !== null && !fromScratch && !(await this.#known.leftNothing(before))) {
      throw await unfinishedFault(this.#options.fs, before, spec);
    }
    this.#rivals(spec, overwrite);
    if (before === null && !fromScratch) {
      const ended = await this.#known.endedButNotExported(spec);
      if (ended !== null) return { kind: 'ended', job: ended };
    }
    return this.#start(request.id ?? randomId(this.#options.random), request, this.#known);
  }

  async #start(id: string, request: SubmitRequest, known: KnownJobs): Promise<Started> {
    const { spec } = request;
    const before = known.unfinished(spec);
    const { resolved, destinations, rivals, warnings } = await this.#check(id, request, known);
    for (const rival of rivals) {
      await this.#giveUp(rival);
      warnings.push(...(await this.#forget(rival)));
    }
    if (before !== null) await this.#versions.discard(before.job, STARTED_OVER);
    if (before !== null) await this.#giveUp(before);
    await confirmLeadership(this.#options);
    this.#options.operators.startProcesses?.({ id, spec: resolved.spec });
    await prepareSinks(this.#options.fs, { id, spec: resolved.spec }, destinations);
    await inheritDelivered(this.#options.fs, id, known.newest(spec.name));
    const accepted = withPythonApi(resolved.spec);
    await this.#options.leader.submit(accepted, { id, fingerprint: specFingerprint(spec) });
    // forget earlier runs only after the submission, so that a crash loses nothing (B4)
    warnings.push(...(await this.#forgetOthers(known, spec.name, id)));
    const notes = [
      ...warnings.map((text) => `warning: ${text}`),
      ...resolved.notes,
      ...notesOnOldNodes(this.#options.leader.nodes(), accepted),
    ];
    return { kind: 'new', job: id, ...(notes.length === 0 ? {} : { notes }) };
  }

  /** Forgets the ended runs of a name, except `job`. Returns warnings. */
  async #forgetOthers(known: KnownJobs, name: string, job: string): Promise<string[]> {
    const warnings: string[] = [];
    for (const view of known.named(name))
      if (view.job !== job && !isLive(view.state)) warnings.push(...(await this.#forget(view)));
    return warnings;
  }

  #named(spec: JobSpec): Promise<JobSpec> {
    return withStoredStageName(this.#parts, spec);
  }

  /** The jobs that are given up so that `spec` can write its sinks. @throws JOB_AT_WORK, DESTINATION_TAKEN */
  #rivals(spec: JobSpec, overwrite: boolean, known = this.#known): readonly JobView[] {
    const rivals = known.rivals(spec);
    this.#spare(rivals, 'JOB_AT_WORK');
    if (rivals.length > 0 && !overwrite) throw destinationTaken(rivals[0]);
    return rivals;
  }

  /** @throws `code` when one of `views` may not be ended */
  #spare(views: readonly JobView[], code: 'JOB_AT_WORK' | 'JOB_NAME_AT_WORK'): void {
    if (this.#options.sparesWorking !== true) return;
    const atWork = views.find(({ state }) => !isResting(state) && !leaving.includes(state));
    if (atWork === undefined) return;
    throw fault(code, { name: atWork.name, job: atWork.job.slice(0, 8) });
  }

  async jobs(): Promise<readonly JobView[]> {
    return this.#options.leader.jobs();
  }

  async job(job: string): Promise<JobView> {
    return this.#known.find(job);
  }

  async tasks(job?: string): Promise<readonly TaskView[]> {
    const { leader } = this.#options;
    return job === undefined ? leader.tasks() : leader.tasks(this.#known.find(job).job);
  }

  watch(job: string, signal?: AbortSignal): AsyncIterable<JobView> {
    return this.#options.leader.watch(this.#known.find(job).job, signal);
  }

  async stop(job: string, asked: StopMode): Promise<JobView> {
    const { view, mode } = await this.#versions.beforeStop(job, asked);
    if (endedAtSavepoint(view)) return view; // its sources belong to the restored job
    const id = view.job;
    await (mode === 'drain' ? this.#letters.drain(id) : this.#options.leader.stop(id, mode));
    const plan = mode === 'now' ? readablePlan(this.#known.record(id)) : null;
    if (!plan?.spec.sources.some(({ connector }) => connector)) return this.#known.find(id);
    await this.#options.leader.whenEnded(id);
    const warnings = await releaseJob(plan, 'sources', connectorHost(this.#options, id));
    return { ...this.#known.find(id), ...(warnings.length > 0 && { warnings }) };
  }

  async scale(job: string, stage: string, tasks: number): Promise<JobView> {
    const { job: id } = this.#known.find(job);
    await this.#letters.betweenRetries(id, () => this.#options.leader.scale(id, stage, tasks));
    return this.#known.find(id);
  }

  async suspend(job: string): Promise<JobView> {
    return this.#versions.suspend(this.#known.find(job));
  }

  async verify(job: string): Promise<Verdict> {
    return verifyJob({ record: await this.#withLogs(job), fs: this.#options.fs });
  }

  async trace(job: string, tuple: string): Promise<readonly TraceStep[]> {
    return traceTuple({ record: await this.#withLogs(job), fs: this.#options.fs }, tuple);
  }

  /** @throws JOB_CLEANED, SAVEPOINT_UNVERIFIABLE */
  async #withLogs(job: string): Promise<JobRecord> {
    const record = this.#known.record(job);
    if (record.spec.savepoint !== undefined)
      throw fault('SAVEPOINT_UNVERIFIABLE', { name: record.name });
    if (!(await this.#disk.isCleaned(record.job))) return record;
    throw fault('JOB_CLEANED', { name: record.name, job: record.job.slice(0, 8) });
  }

  sizes(): Promise<readonly JobSize[]> {
    return this.#disk.sizes();
  }

  /** A failed job, which could continue, is given up and forgotten. */
  clean(job: string): Promise<number> {
    return this.#inTurn(async () => {
      const view = this.#options.leader.jobs().find((each) => each.job === job);
      if (view?.state !== 'failed') return this.#disk.clean(job);
      const size = (await this.#disk.sizes()).find((each) => each.job === job);
      const plan = this.#known.planOf(job);
      const [problem] = await releaseJob(plan, 'sources', connectorHost(this.#options, job));
      if (problem !== undefined) throw fault('JOB_NOT_RELEASED', { name: view.name, problem });
      await this.#forget(view);
      return size?.bytes ?? 0;
    });
  }

  async killTask(vm: string, pid: number): Promise<{ readonly task: string }> {
    return this.#here(vm).kill(pid);
  }

  samples(job: string): Promise<readonly StageSample[]> {
    return this.#options.here.samples(this.#known.find(job).job);
  }

  hotKeys(job: string): Promise<readonly HotKeyView[]> {
    return this.#options.here.hotKeys(this.#known.find(job).job);
  }

  async logs(job: string): Promise<FoundLogs> {
    return { files: await this.#options.here.logs(this.#known.find(job).job), silent: [] };
  }

  readLog(vm: string, log: LogPart): AsyncIterable<Uint8Array> {
    return this.#here(vm).readLog(log);
  }

  #here(vm: string): NodeTasks {
    const { here } = this.#options;
    if (vm !== here.vm) throw fault('VM_UNKNOWN', { vm, vms: here.vm });
    return here;
  }

  async spec(job: string): Promise<JobSpec> {
    return decodeJobSpec(this.#known.record(job).spec);
  }

  /** The id of the job that `submit` would resume for `spec` without further options; null for a new one. */
  async unfinished(given: JobSpec): Promise<string | null> {
    const spec = await this.#named(given);
    const before = this.#known.unfinished(spec);
    if (before === null || before.fingerprint === specFingerprint(spec)) return before?.job ?? null;
    return (await narrowJob(this.#parts, spec))?.job ?? null;
  }

  /** Completes the local destination of a job that has ended, when its run has not done it. */
  async completeExport(job: string): Promise<void> {
    const { control, fs, clock } = this.#options;
    const record = control.state.jobs.get(this.#known.find(job).job);
    if (record?.state !== 'finished' && record?.state !== 'stopped') return;
    const plan = planJob(record.job, decodeJobSpec(record.spec));
    await completeResults({ fs, plan, clock });
  }

  /** Takes dead letters in again, by themselves or in a run over all inputs. */
  async #retry(request: SubmitRequest, { job: name, letters }: RetryRequest): Promise<Submitted> {
    checkControlLog(this.#options.leader.nodes(), 'retry dead letters');
    const { job, state } = this.#known.find(name);
    const plan = this.#known.planOf(job);
    if (request.manifest !== undefined) checkRetryClient(request, plan.spec);
    const rivals = isResting(state) ? this.#known.rivals(plan.spec) : [];
    if (rivals.length > 0) throw destinationTaken(rivals[0]);
    const { warnings: notes, ...steps } = retrySteps(this.#parts, plan, request);
    const retried = await this.#letters.take({ job, letters, ...steps });
    if (retried.kind === 'anew') return this.#rerun(job, request, retried.reason);
    if (retried.kind === 'taken')
      return { ...retried, kind: 'retried', job, ...(notes.length > 0 && { notes }) };
    const isOver = state === 'finished' || state === 'stopped';
    const isComplete = !isOver || (await this.#known.isComplete(this.#known.find(job), plan));
    return isComplete ? { kind: 'unchanged', job, open: retried.open } : { kind: 'ended', job };
  }

  /** Puts a new run over the same inputs in the place of a job. @throws RETRY_REFUSED, RETRY_NEEDS_STREAM */
  async #rerun(job: string, request: SubmitRequest, reason: string): Promise<Submitted> {
    const { fs, leader, random } = this.#options;
    const view = this.#known.find(job);
    const plan = this.#known.planOf(job);
    const { name } = view;
    const id = request.id ?? randomId(random);
    await checkSources(plan.spec, fs);
    const destinations = await acceptRerun({ fs, view, plan });
    return unlessRefused(this.#options, id, async () => {
      await copyInputs(fs, plan, id);
      const spec = await copyUploads(fs, withoutPredecessors(plan.spec), id);
      await adoptBrought(this.#options, id, request);
      await checkOperators(this.#options.operators, { id, spec: plan.spec });
      await checkQueries(this.#options, { ...plan, id });
      await storeScripts(fs, id, { spec: plan.spec, manifest: request.manifest });
      await this.#giveUp(view);
      await confirmLeadership(this.#options);
      await prepareSinks(fs, { id, spec: plan.spec }, destinations);
      await inheritDelivered(fs, id, plan);
      await leader.submit(spec, { id, fingerprint: view.fingerprint });
      await this.#forget(view);
      return {
        kind: 'new',
        job: id,
        notes: [`${name} is reprocessing all input, because ${reason}`],
      };
    });
  }

  /** A job that was being cancelled when its process died is cancelled now. */
  async #endCancelled(name: string): Promise<void> {
    for (const view of this.#options.leader.jobs()) {
      if (view.name === name && view.state === 'cancelling') await this.#giveUp(view);
    }
  }

  async #giveUp(view: JobView): Promise<void> {
    if (!isLive(view.state)) return;
    await this.#options.leader.stop(view.job, 'now');
    await this.#options.leader.whenEnded(view.job);
  }

  #forget(view: JobView): Promise<string[]> {
    return this.#versions.forget(view);
  }

  /** Runs the checks that must pass before another job or file is changed (B3), and returns their findings. */
  async #check(id: string, request: SubmitRequest, known: KnownJobs): Promise<Checked> {
    const { fs } = this.#options;
    const { uploads, client } = request;
    const written = { ...request.spec, ...(uploads && { uploads }) };
    await requireInputs(fs, written, client);
    await checkUploads(fs, written);
    await checkSources(written, fs);
    return unlessRefused(this.#options, id, async () => {
      await adoptBrought(this.#options, id, request);
      const opened = await openJob(id, written, this.#options);
      if (opened.spec.sources !== written.sources) await requireInputs(fs, opened.spec, client);
      const spec = withDataFormat(opened.spec, this.#options.leader.nodes(), request.client);
      const job = { ...opened, spec };
      const rivals = this.#rivals(job.spec, request.overwrite, known);
      const accepted = await acceptJob({ ...this.#options, known }, { id, request, job });
      await checkUploads(fs, accepted.resolved.spec);
      const view = known.named(job.spec.name).at(0);
      const earlier = view && !request.savepoint && { view, plan: this.#known.planOf(view.job) };
      const run = { ...accepted, id, spec: accepted.resolved.spec, request };
      const warnings = earlier ? await checkEarlierRun(this.#options.fs, earlier, run) : [];
      return { ...accepted, rivals, warnings };
    });
  }
}
