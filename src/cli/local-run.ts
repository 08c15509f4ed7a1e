/**
 * One run of one job in this process, from submission to the summary.
 *
 * L1  Only results are printed on stdout; everything else goes to stderr.
 * L2  When the reader of stdout has exited, the job is cancelled and the run ends as after SIGPIPE.
 * L3  The stream on stdin is stored while the job runs; after Ctrl-C no more of it is read.
 * L4  A query that needs wider types is submitted again, which rebuilds it, and the run continues
 *     with the new job. That has the settings which `rainstorm update` has given the old one.
 * L5  It also continues with a new version that `rainstorm update` has started, or with other sinks.
 * L6  If an update overtakes a request for a rebuild, the job is resumed, and its new code may ask again.
 */

import { fstatSync } from 'node:fs';
import type { SubmitRequest, Submitted } from '../api/index.ts';
import {
  destinationFileName,
  forgetPiped,
  locateSink,
  PipedInput,
  retainedBy,
} from '../connectors/index.ts';
import {
  fault,
  isFault,
  randomId,
  reasonOf,
  silentLog,
  sleep,
  systemRandom,
} from '../core/index.ts';
import {
  isPipe,
  type JobSpec,
  planJob,
  sinkSpecs,
  sinksOf,
  type WiderTypes,
} from '../job/index.ts';
import { describeClient } from '../job-compiler/index.ts';
import {
  acknowledgeJob,
  hasOvertakenRequest,
  loadsNewInput,
  readWritten,
  typesToRebuildWith,
  withObstacle,
} from '../job-manager/index.ts';
import type { JobView } from '../leader/index.ts';
import type { RunService } from '../node/index.ts';
import { type FileDestination, openResults, type ResultWriter } from '../output-files/index.ts';
import { runAfterHere } from './after-run.ts';
import type { ExitCode } from './command.ts';
import { Following, warningsSoFar } from './following.ts';
import { visibleLines } from './format/index.ts';
import { type Io, inform, write } from './io.ts';
import { checkDeadLetters } from './missing-records.ts';
import type { Flags } from './options.ts';
import { reportPackages } from './packages-note.ts';
import { permissionsOf } from './permissions.ts';
import { openPrintedMark } from './printed-mark.ts';
import { Printer } from './printed-results.ts';
import { commandHere } from './reach-words.ts';
import { nextVersion, notesOf, obstacleOf, rebuild, successorOf } from './rebuilding.ts';
import { type Retry, reportRetry, retriedText } from './retried.ts';
import { withSavepoint } from './savepoint-upload.ts';

/** Exit code of a run that was interrupted and can be resumed (128 + SIGINT). */
const INTERRUPTED = 130;
/** Exit code when the reader of stdout has exited (128 + SIGPIPE). */
const READER_LEFT = 141;
/** Ctrl-C also ends the program that writes to stdin. Our own signal follows within this time. */
const SIGNAL_MS = 20;
const NO_STDIN = -1;

interface OpenedInput {
  readonly input: PipedInput;
  /** The id of the new job for which the beginning of stdin was stored; null for a resumed job. */
  readonly newJob: string | null;
}

/** Where the job runs, and how it is shown from there. */
interface Place {
  readonly service: RunService;
  readonly following: Following;
}

/** The end of the run, or how it continues (L4, L5, L6). */
type Outcome =
  | { readonly kind: 'exit'; readonly code: ExitCode }
  | { readonly kind: 'rebuild'; readonly types: WiderTypes }
  | { readonly kind: 'resume' }
  | { readonly kind: 'new-version'; readonly job: string };

export class LocalRun {
  readonly #spec: JobSpec;
  /** The job as it was accepted; until then, as it was written. */
  #stored: JobSpec;
  readonly #io: Io;
  readonly #flags: Flags;
  readonly #startedAt: number;
  readonly #retry: Retry | null;
  /** The index of the source that is read from stdin, or `NO_STDIN`. */
  #stdinSource: number;
  /** Aborted by the first Ctrl-C (L3). */
  readonly #interrupted = new AbortController();
  readonly #printer: Printer;
  #input: PipedInput | null = null;
  #wasUnfinished = false;
  #isFinished = false;
  #mayRebuild: boolean;
  /** Why the last submission has not rebuilt the query. */
  #obstacle: string | undefined;

  /** @param retry for `dlq retry`, the dead letters to reprocess */
  constructor(spec: JobSpec, io: Io, flags: Flags, retry: Retry | null = null) {
    this.#retry = retry;
    this.#mayRebuild = retry === null;
    this.#spec = spec;
    this.#stored = spec;
    this.#io = io;
    this.#printer = new Printer(io, flags.format);
    this.#flags = flags;
    this.#startedAt = io.clock.now();
    this.#stdinSource =
      retry === null ? spec.sources.findIndex(({ file }) => isPipe(file)) : NO_STDIN;
  }

  /** Runs the job at `service` to its end. */
  async follow(service: RunService): Promise<ExitCode> {
    const earlier = await warningsSoFar(service, this.#spec);
    let submitted = await this.submit(service);
    await this.#announce(submitted);
    if (submitted.kind === 'unchanged') {
      await this.#checkLetters(service, await service.job(submitted.job));
      return 0;
    }
    if (submitted.kind === 'retried' && submitted.atWork) return 0;
    const shownNotes = new Set(notesOf(submitted));
    const { fingerprint } = await service.job(submitted.job);
    for (;;) {
      const outcome = await this.#followJob(service, submitted, earlier.get(submitted.job) ?? 0);
      if (outcome.kind === 'exit') return outcome.code;
      if (outcome.kind === 'new-version') {
        submitted = { kind: 'new', job: outcome.job };
        this.#mayRebuild = this.#retry === null;
        continue;
      }
      const job: string = submitted.job;
      const submit = (): Promise<Submitted> => this.#submitAgain(service, job, fingerprint);
      if (outcome.kind === 'resume') {
        submitted = await submit();
        continue;
      }
      const next = await rebuild(submit, outcome.types, this.#printer, this.#io, shownNotes);
      submitted = next.submitted;
      const { code } = await service.spec(submitted.job);
      this.#mayRebuild = next.isRebuilt || code?.id !== this.#stored.code?.id; // (L6)
    }
  }

  /**
   * Submits a job that has asked to be rebuilt (L4).
   * @param ownFingerprint that of the settings with which this run began
   */
  async #submitAgain(service: RunService, job: string, ownFingerprint: string): Promise<Submitted> {
    const failed = await service.job(job);
    const isUpdated = failed.fingerprint !== ownFingerprint;
    const updated = isUpdated ? await readWritten(service.fs, failed) : null;
    // Without a freshness, the new job inherits the present one.
    const { freshnessMs: _, ...settings } = updated?.spec ?? this.#spec;
    const spec = { ...settings, maxDeadLetters: this.#spec.maxDeadLetters };
    try {
      return await service.submit({ ...this.#request(), spec, restart: false });
    } catch (error) {
      // An update that was under way when the job failed has started a version first (L5).
      const version = isFault(error, 'JOB_NAME_AT_WORK') && (await successorOf(service, failed));
      if (!version) throw error;
      return { kind: 'new', job: version.job };
    }
  }

  /** Follows one job, while its results are written and stdin is stored in the background. */
  async #followJob(
    service: RunService,
    submitted: Submitted,
    earlierWarnings: number,
  ): Promise<Outcome> {
    const { job } = submitted;
    this.#obstacle = obstacleOf(submitted);
    // The stored job also has the sources and sinks of its Python files, and the columns that were detected.
    this.#stored = await service.spec(job);
    const place = { service, following: this.#followingOf(service, earlierWarnings) };
    const results = await this.#openResults(service, job);
    const broken = Promise.withResolvers<never>();
    broken.promise.catch(() => undefined); // raced below; finish() throws later failures
    results.start(broken.reject);
    place.following.outputWarnings = () => results.warnings();
    const left = new AbortController();
    const feeding = AbortSignal.any([left.signal, this.#interrupted.signal]);
    const fed = submitted.kind === 'ended' ? null : this.#storeStdin(service, job, feeding);
    fed?.catch(broken.reject);
    const stopListening = this.#io.onInterrupt(() => this.#interrupt(place, job));
    try {
      return await this.#awaitOutcome(place, job, { results, broken: broken.promise });
    } finally {
      stopListening();
      left.abort();
      await Promise.allSettled([fed]); // `broken` has reported any failure
      await results.close();
    }
  }

  /** True when this run has completed an older one, and a new one is to read what has come since. */
  get leavesNewInput(): boolean {
    const isCompleted = this.#wasUnfinished && this.#isFinished;
    const mayRunAgain = this.#retry === null && this.#stdinSource === NO_STDIN;
    return isCompleted && mayRunAgain && loadsNewInput({ id: '', spec: this.#stored });
  }

  /** Closes stdin, so that the program that writes to it gets SIGPIPE. */
  end(): void {
    if (this.#stdinSource !== NO_STDIN) this.#io.stdin.destroy();
  }

  #followingOf(service: RunService, earlierWarnings: number): Following {
    const spec = this.#stored;
    const io = this.#io;
    const startedAt = this.#startedAt;
    const { quiet } = this.#flags;
    const commandFor = this.#commandFor;
    return new Following({ service, spec, io, quiet, startedAt, commandFor, earlierWarnings });
  }

  readonly #commandFor = (words: readonly string[]): string =>
    commandHere(this.#flags.data, this.#io.env.RAINSTORM_CLUSTER, words);

  #checkLetters(service: RunService, view: JobView): Promise<void> {
    return checkDeadLetters(service, view, this.#commandFor);
  }

  /** Shows progress until the job ends. Prints its summary, unless another job continues it. */
  async #awaitOutcome(
    place: Place,
    job: string,
    { results, broken }: { results: ResultWriter; broken: Promise<never> },
  ): Promise<Outcome> {
    const { service, following } = place;
    const first = await service.job(job);
    const view = await Promise.race([following.watch(job), broken, this.#readerLeft()]);
    if (view === null) return { kind: 'exit', code: await this.#cancel(service, job) };
    const next = following.isOutdated(view) ? view : await nextVersion(service, view, this.#io);
    if (next !== undefined) return { kind: 'new-version', job: next.job };
    const mayRebuild = this.#mayRebuild && !this.#obstacle && !this.#interrupted.signal.aborted;
    this.#stored = await service.spec(job); // an update may have given it other code
    const plan = planJob(job, this.#stored);
    const wider = mayRebuild ? await typesToRebuildWith(service.fs, plan, view) : null;
    if (wider !== null) return { kind: 'rebuild', types: wider };
    if (mayRebuild && (await hasOvertakenRequest(service.fs, plan, view)))
      return { kind: 'resume' };
    await results.finish(view.state === 'finished' || view.state === 'stopped');
    const { env, clock } = this.#io;
    await acknowledgeJob({ fs: service.fs, plan, view }, { env, clock, log: silentLog });
    try {
      const last = await withObstacle(service.fs, plan, view, this.#obstacle);
      await following.conclude(last, first, results.unwritten());
    } finally {
      const canResume = view.state === 'suspended' || view.state === 'failed';
      const retained = canResume ? retainedBy({ id: job, spec: this.#stored }) : [];
      for (const note of retained) await this.#say(visibleLines(note));
    }
    this.#isFinished = view.state === 'finished';
    const code = await this.#finish(service, view);
    // The run for the new input inherits the dead letters, and reports them.
    if (code === 0 && !this.leavesNewInput) await this.#checkLetters(service, view);
    return { kind: 'exit', code };
  }

  /** What follows the summary of a job that has not failed. */
  async #finish(service: RunService, view: JobView): Promise<ExitCode> {
    if (view.state === 'suspended') return this.#reportSuspended();
    await runAfterHere(service, view, this.#io);
    if (this.#retry === null) return 0;
    return reportRetry({ service, job: view.job, io: this.#io }, this.#retry.inputs);
  }

  /** Submits the job, with the beginning of stdin if it reads that. */
  async submit(service: RunService): Promise<Submitted> {
    await reportPackages(this.#spec, this.#io);
    if (this.#stdinSource !== NO_STDIN && !(await service.readsStdin(this.#spec)))
      this.#stdinSource = NO_STDIN;
    // With a savepoint, a job that reads stdin will be refused, so do not wait for input.
    if (this.#flags.from !== undefined) this.#stdinSource = NO_STDIN;
    const input = this.#stdinSource === NO_STDIN ? null : await this.#openInput(service);
    const submitted = await this.#submit(service, input).catch((error: unknown) => {
      if (input === null) throw error;
      // This run cannot start again under that name, because it has read from stdin.
      if (isFault(error, 'JOB_UNDER_OTHER_NAME')) throw fault('USAGE', { problem: error.message });
      if (!isFault(error, 'GRAPH_UNSUPPORTED') || !('lateField' in error.parameters)) throw error;
      return this.#submitWithMore(service, input, error);
    });
    this.#wasUnfinished = submitted.kind !== 'new';
    return submitted;
  }

  async #announce(submitted: Submitted): Promise<void> {
    const { name } = this.#spec;
    const id = submitted.job.slice(0, 8);
    for (const note of notesOf(submitted)) await inform(this.#io, visibleLines(note));
    if (submitted.kind === 'new') return inform(this.#io, `job ${name} (${id}) starts`);
    if (submitted.kind === 'ended') {
      return inform(
        this.#io,
        `job ${name} (${id}) has already finished; writing the rest of its output`,
      );
    }
    if (submitted.kind === 'planned') return;
    if (submitted.kind === 'unchanged' && this.#retry === null) {
      return inform(
        this.#io,
        `job ${name} (${id}) has already finished, and there is nothing new to load`,
      );
    }
    if (submitted.kind !== 'resumed') {
      return inform(this.#io, retriedText(submitted, name, this.#retry?.request.letters));
    }
    const nameOf = (file: string): string => (isPipe(file) ? 'stdin' : file);
    const from = submitted.from.map(({ file, line, unit }) => {
      return `${nameOf(file)} ${unit ?? 'line'} ${line + 1}`;
    });
    const where = from.length === 0 ? '' : ` at ${from.join(', ')}`;
    await inform(this.#io, `job ${name} (${id}) resumed${where}`);
  }

  /** Opens stdin, after the part that an unfinished run has stored. @throws STDIN_MISSING, STDIN_OTHER, STDIN_SHORT */
  async #openInput({ fs, unfinished }: RunService): Promise<OpenedInput> {
    const { clock, stdin } = this.#io;
    const unfinishedJob = this.#flags.restart ? null : await unfinished(this.#spec);
    const isTerminal = stdin.isTTY === true;
    const stream: AsyncIterator<Uint8Array> = stdin[Symbol.asyncIterator]();
    const input = new PipedInput({
      fs,
      clock,
      input: isTerminal && unfinishedJob !== null ? null : stream,
    });
    this.#input = input;
    if (unfinishedJob === null) {
      if (isTerminal) await this.#say('Reading from the terminal; end the input with Ctrl-D');
      const id = randomId(systemRandom);
      await input.begin(id, this.#stdinSource);
      return { input, newJob: id };
    }
    await input.goOn(unfinishedJob, this.#stdinSource);
    return { input, newJob: null };
  }

  #request(): SubmitRequest {
    const retry = this.#retry === null ? {} : { retry: this.#retry.request };
    return { spec: this.#spec, ...permissionsOf(this.#flags), ...retry };
  }

  /** The stored beginning of a stream is removed if its job is not accepted. */
  async #submit(service: RunService, opened: OpenedInput | null): Promise<Submitted> {
    const request = this.#request();
    const { from: path } = this.#flags;
    if (path !== undefined) {
      const restored = { ...request, id: randomId(systemRandom) };
      return service.submit(await withSavepoint(service, restored, { path, io: this.#io }));
    }
    const id = opened?.newJob ?? null;
    if (id === null) return service.submit(request);
    let submitted: Submitted | null = null;
    try {
      const client = {
        ...(await describeClient(this.#spec)),
        stdinBytes: fileSize(this.#io.stdin),
      };
      submitted = await service.submit({ ...request, id, client });
      return submitted;
    } finally {
      if (submitted?.job !== id) await forgetPiped(service.fs, id, this.#stdinSource);
    }
  }

  /** Submits again with a longer sample of stdin, because the first lacked a field of the query. */
  async #submitWithMore(
    service: RunService,
    opened: OpenedInput,
    refusal: Error,
  ): Promise<Submitted> {
    if (opened.newJob === null) throw refusal;
    const id = randomId(systemRandom);
    await opened.input.beginFurther(id, this.#stdinSource);
    return this.#submit(service, { ...opened, newJob: id });
  }

  /** Stores stdin while the job runs, until its end or Ctrl-C (L3). */
  async #storeStdin(service: RunService, job: string, signal: AbortSignal): Promise<void> {
    if (this.#input === null) return;
    const source = this.#stdinSource;
    const bytesRead = async (): Promise<number> => {
      const tasks = await service.tasks(job);
      const task = tasks.find(({ stage, index }) => stage === 0 && index === source);
      return task?.counts.bytes ?? 0;
    };
    const hasEnded = (): Promise<void> => sleep(this.#io.clock, SIGNAL_MS);
    try {
      await this.#input.store({ job, source, bytesRead, hasEnded }, signal);
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  async #openResults(service: RunService, job: string): Promise<ResultWriter> {
    const { fs, kernels } = service;
    const plan = planJob(job, this.#stored);
    let printer: FileDestination | null = null;
    for (const output of sinksOf(plan)) {
      const { kind } = locateSink(output);
      if (kind === 'hydfs' || kind === 'url') continue;
      // The writing stage creates the file when it starts; it is followed from here on.
      await fs.create(destinationFileName(output), job).catch((error: unknown) => {
        if (!isFault(error, 'FILE_EXISTS')) throw error;
      });
      if (kind === 'pipe')
        printer = this.#printer.open(
          fs,
          output,
          await openPrintedMark(fs, output, this.#io.stdout),
        );
    }
    return openResults({ fs, plan, clock: this.#io.clock, kernels, isLive: true, printer });
  }

  /** Resolves when the reader of stdout has exited (L2). */
  #readerLeft(): Promise<null> {
    const { closed } = this.#io;
    return new Promise((resolve) => {
      if (!sinkSpecs(this.#stored).some(({ file }) => isPipe(file))) return;
      if (closed.aborted) resolve(null);
      closed.addEventListener('abort', () => resolve(null), { once: true });
    });
  }

  /** Cancels the job because the reader of stdout has exited (L2). */
  async #cancel(service: RunService, job: string): Promise<ExitCode> {
    await service.stop(job, 'now').catch((error: unknown) => {
      if (!isFault(error, 'JOB_STATE_REFUSED')) throw error; // it has ended meanwhile
    });
    return READER_LEFT;
  }

  /** The first Ctrl-C suspends the job, the second one exits at once; neither loses anything. */
  #interrupt({ service }: Place, job: string): void {
    if (this.#isFinished) return; // the signal is meant for the user's code after run()
    if (this.#interrupted.signal.aborted) this.#io.exit(INTERRUPTED);
    this.#interrupted.abort();
    void this.#say('Finishing in-flight records; press Ctrl-C again to quit now');
    service.suspend(job).catch((error: unknown) => {
      if (!isFault(error, 'JOB_STATE_REFUSED')) void this.#say(reasonOf(error));
    });
  }

  async #reportSuspended(): Promise<ExitCode> {
    await this.#say('Run the same command again to resume');
    return this.#stored.sources.some(({ follow }) => follow) ? 0 : INTERRUPTED;
  }

  #say(text: string): Promise<void> {
    return write(this.#io.stderr, `${text}\n`);
  }
}

/** The size of a stream that is redirected from a regular file. */
function fileSize(stream: NodeJS.ReadStream): number | undefined {
  const found = 'fd' in stream && typeof stream.fd === 'number' ? fstatSync(stream.fd) : null;
  return found?.isFile() ? found.size : undefined;
}
