import type { ClusterService, Service, Submitted } from '../api/index.ts';
import type { OutputWarning } from '../connectors/index.ts';
import { fault, isFault, present, sleep } from '../core/index.ts';
import {
  clusterSpec,
  exportedFileName,
  isPipe,
  type JobPlan,
  type JobSink,
  type JobSpec,
  planJob,
  sinksOf,
  type WiderTypes,
} from '../job/index.ts';
import { loadsNewInput, withObstacle } from '../job-manager/index.ts';
import { isResting, type JobView } from '../leader/index.ts';
import { reachNode } from '../node/index.ts';
import { publishedName, publishedWarnings, type ResultWriter } from '../output-files/index.ts';
import { awaitAfterRun } from './after-run.ts';
import { clusterFiles } from './cluster-files.ts';
import { ClusterMark } from './cluster-mark.ts';
import { type ClusterRun, submitJob } from './cluster-submit.ts';
import type { ExitCode } from './command.ts';
import { Following } from './following.ts';
import { visibleLines } from './format/index.ts';
import { Interrupts } from './interrupts.ts';
import { type Io, inform, write } from './io.ts';
import { type CopyNames, copyNames, earlierCopy, LocalCopy, withCopiedSink } from './local-copy.ts';
import { checkDeadLetters } from './missing-records.ts';
import type { Flags } from './options.ts';
import { Printer } from './printed-results.ts';
import { commandAt } from './reach-words.ts';
import { nextVersion, notesOf, obstacleOf, rebuild, rebuildInCluster } from './rebuilding.ts';
import { reportRetry, retriedText } from './retried.ts';
import { reachWithNotices } from './wait-notices.ts';

const RETRY_MS = 500;
/** Between two checks whether the results are complete. */
const PUBLISHED_MS = 100;
/** Exit code when the reader of stdout has exited (128 + SIGPIPE). */
const READER_LEFT = 141;
/** How long a lost connection is retried, at any node. */
const PATIENCE_MS = 30_000;

/** Submits the job, then follows it unless --detach is given. */
export async function runInCluster(run: ClusterRun): Promise<ExitCode> {
  const { target, io, flags } = run;
  const names = run.retry === undefined ? copyNames(run.spec, flags) : null;
  const spec = clusterSpec(withCopiedSink(run.spec, names));
  const copyOf = (of: CopyNames | null): LocalCopy | null =>
    of &&
    new LocalCopy({
      ...of,
      io,
      fetch: commandAt(target, flags.data, ['fs', 'get', of.name, 'FILE']),
    });
  printedSink({ id: '', spec }, flags); // refuses before the job starts
  const reached = await reachWithNotices(target, io);
  const { service, close } = reached;
  let submitted: Submitted;
  let copy: LocalCopy | null;
  try {
    copy = copyOf(run.retry === undefined ? names : await earlierCopy(service, spec, io.cwd));
    await copy?.prepare(service, flags.overwrite);
    submitted = await submitJob(reached, spec, run);
  } finally {
    close();
  }
  const { job } = submitted;
  const notes = notesOf(submitted);
  for (const note of notes) await inform(io, visibleLines(note));
  const says =
    submitted.kind === 'retried' || (submitted.kind === 'unchanged' && run.retry !== undefined)
      ? retriedText(submitted, spec.name, run.retry?.request.letters)
      : `job ${spec.name} (${job.slice(0, 8)}) ${stateOf(submitted)}`;
  await inform(io, says);
  if (submitted.kind === 'unchanged') return outcomeInCluster({ ...run, retry: undefined }, job);
  const isEndless = submitted.kind === 'retried' && spec.sources.some(({ follow }) => follow);
  if (isEndless || (submitted.kind === 'retried' && submitted.atWork)) return 0;
  if (
    run.retry !== undefined &&
    submitted.kind === 'new' &&
    spec.sources.some(({ follow }) => follow)
  )
    return 0; // a new version has no end either
  if (flags.detach) {
    await write(io.stdout, `${job}\n`);
    return 0;
  }
  const resubmit = run.retry === undefined ? () => submitAgain(run, spec) : undefined;
  const isRetry = submitted.kind === 'retried' || submitted.kind === 'new';
  const retry = isRetry ? run.retry : undefined;
  const continuesOutput = !flags.print;
  const wasUnfinished = run.retry === undefined && submitted.kind !== 'new';
  const loadNewInput = wasUnfinished ? () => runInCluster(run) : undefined;
  return followInCluster(
    { target, io, flags, copy, resubmit, notes, retry, continuesOutput, loadNewInput },
    job,
  );
}

async function submitAgain(run: ClusterRun, spec: JobSpec): Promise<Submitted> {
  const reached = await reachWithNotices(run.target, run.io);
  try {
    return await submitJob(reached, spec, { ...run, flags: { ...run.flags, restart: false } });
  } finally {
    reached.close();
  }
}

/** For a job that rests, and has not failed. @throws DEAD_LETTERS */
async function exitCodeOf(
  service: Service,
  view: JobView,
  { target, io, flags, retry }: Followed,
): Promise<ExitCode> {
  const code = retry ? await reportRetry({ service, job: view.job, io }, retry.inputs) : 0;
  if (code === 0)
    await checkDeadLetters(service, view, (words) => commandAt(target, flags.data, words));
  return code;
}

/** The exit code of a run that has found nothing to do. @throws DEAD_LETTERS */
async function outcomeInCluster(run: ClusterRun, job: string): Promise<ExitCode> {
  const { service, close } = await reachWithNotices(run.target, run.io);
  try {
    return await exitCodeOf(service, await service.job(job), run);
  } finally {
    close();
  }
}

function stateOf(submitted: Submitted): string {
  if (submitted.kind === 'unchanged')
    return 'has already finished, and there is nothing new to load';
  if (submitted.kind !== 'resumed') return 'starts';
  return submitted.atWork ? 'is already running' : 'resumed';
}

type Followed = Omit<ClusterRun, 'spec'> & {
  readonly copy?: LocalCopy | null;
  /** Submits the job again, which rebuilds a query that needs wider types. */
  readonly resubmit?: (() => Promise<Submitted>) | undefined;
  /** Why that has not rebuilt it. */
  readonly obstacle?: string | undefined;
  /** The notes of the submission, which the command has printed. */
  readonly notes?: readonly string[];
  /** For a followed job on stdout: print only what no earlier run has printed. */
  readonly continuesOutput?: boolean;
  /** If the command only completes an earlier run: runs the job again, for the input that was added since. */
  readonly loadNewInput?: (() => Promise<ExitCode>) | undefined;
};

/** Follows `job` until it rests or the user detaches. */
export async function followInCluster(followed: Followed, first: string): Promise<ExitCode> {
  const { io, flags } = followed;
  let job = first;
  const startedAt = io.clock.now();
  let until = startedAt + PATIENCE_MS;
  let { target, resubmit, obstacle } = followed;
  const meet = (members: readonly string[]): void => {
    target = { ...target, addresses: [...new Set([...target.addresses, ...members])] };
  };
  const printer = new Printer(io, flags.format);
  const markOf = printedMarks(followed);
  const shownNotes = new Set(followed.notes);
  let ownFingerprint: string | undefined;
  const rebuildOf: Progressed['rebuildOf'] = (service, { first, view }, signal) => {
    ownFingerprint ??= first.fingerprint;
    const maySubmit = resubmit !== undefined && view.fingerprint === ownFingerprint;
    const mayWait = !isResting(first.state) && obstacle === undefined;
    return rebuildInCluster(service, view, { io, signal, maySubmit, mayWait });
  };
  for (;;) {
    const since = io.clock.now();
    try {
      const outcome = await followOnce({ ...followed, target, resubmit, obstacle }, job, {
        startedAt,
        meet,
        printer,
        markOf,
        rebuildOf,
      });
      if (typeof outcome === 'number') return outcome;
      if (outcome === 'leaves-new-input') break;
      if ('state' in outcome) {
        job = outcome.job;
        continue;
      }
      const submit = present(resubmit, 'only a submitter rebuilds');
      const { submitted, isRebuilt } = await rebuild(submit, outcome, printer, io, shownNotes);
      if (!isRebuilt) resubmit = undefined;
      [job, obstacle] = [submitted.job, obstacleOf(submitted)];
    } catch (error) {
      const now = io.clock.now();
      if (now - since > RETRY_MS) until = now + PATIENCE_MS;
      // the service has waited for a leader itself
      const isOver = isFault(error, 'LEADER_MISSING') || (isLoss(error) && now >= until);
      if (isOver) {
        const again = commandAt(followed.target, flags.data, ['attach', job.slice(0, 8)]);
        await write(
          io.stderr,
          `the job keeps running in the background; follow it with \`${again}\`\n`,
        );
      }
      if (isOver || !isLoss(error)) throw error;
      await sleep(io.clock, RETRY_MS); // then try another address (R2)
      // a machine that was asleep has not retried meanwhile
      if (io.clock.now() - now > 2 * RETRY_MS) until = io.clock.now() + PATIENCE_MS;
    }
  }
  return present(followed.loadNewInput, 'only a submitter loads new input')();
}

function isLoss(error: unknown): boolean {
  const losses = ['PEER_LOST', 'PEER_CLOSED', 'PEER_SILENT', 'PEER_UNREACHABLE'] as const;
  return losses.some((code) => isFault(error, code));
}

interface Progressed {
  readonly startedAt: number;
  readonly printer: Printer;
  readonly markOf: (service: Service, output: JobSink) => Promise<ClusterMark | undefined>;
  /** What follows a job that has ended, given how the command first and last saw it. */
  readonly rebuildOf: (
    service: Service,
    seen: { readonly first: JobView; readonly view: JobView },
    signal: AbortSignal,
  ) => Promise<WiderTypes | JobView | undefined>;
  /** Takes the addresses of other nodes, any of which can go on when this one dies. */
  readonly meet: (members: readonly string[]) => void;
}

/** A run keeps the mark of its job through all its connections, as it does its printer. */
function printedMarks({ io, continuesOutput }: Followed): Progressed['markOf'] {
  let mark: ClusterMark | undefined;
  return async (service, output) => {
    if (!continuesOutput || !output.spec.sources.some(({ follow }) => follow)) return undefined;
    if (mark?.job !== output.id) mark = await ClusterMark.open(service, output, io.stdout);
    mark.files = service;
    return mark;
  };
}

async function livingMembers(cluster: ClusterService): Promise<string[]> {
  const members = await cluster.members();
  return members.filter(({ status }) => status === 'alive').map(({ address }) => address);
}

async function followOnce(
  followed: Followed,
  job: string,
  { startedAt, meet, printer, markOf, rebuildOf }: Progressed,
): Promise<ExitCode | WiderTypes | JobView | 'leaves-new-input'> {
  const { target, io, flags, copy = null, obstacle } = followed;
  const reached = await reachNode(target);
  const { service, cluster, close } = reached;
  // a node that is asked through its directory may have a key that this command has not
  if (!target.addresses[0].startsWith('unix:')) meet(await livingMembers(cluster));
  const left = new AbortController();
  let following: Following | null = null;
  let printing: ResultWriter | null = null;
  const interrupts = new Interrupts(io, {
    detach: () => left.abort(),
    stop: async () => void (await service.stop(job, 'drain')),
    asking: (isAsking) => following?.hold(isAsking),
  });
  try {
    const spec = await service.spec(job);
    const commandFor = (words: readonly string[]): string => commandAt(target, flags.data, words);
    following = new Following({ service, spec, io, quiet: flags.quiet, startedAt, commandFor });
    const first = await service.job(job);
    const plan = planJob(first.job, spec);
    const output = printedSink(plan, flags);
    const isPrinted = output !== undefined && isPipe(output.sink.file);
    const fs = clusterFiles(service);
    const mark = output && (await markOf(service, output));
    printing = output === undefined ? null : printer.open(fs, output, mark);
    const broken = Promise.withResolvers<never>();
    broken.promise.catch(() => undefined); // raced below; finish() throws later failures
    printing?.start(broken.reject);
    if (spec.sources.some(({ follow }) => follow)) copy?.start(service, broken.reject);
    following.outputWarnings = () => printing?.warnings() ?? [];
    if (isPrinted) io.closed.addEventListener('abort', () => left.abort(), { once: true });
    const view = await Promise.race([following.watch(first.job, left.signal), broken.promise]);
    const version = following.isOutdated(view) ? view : await nextVersion(service, view, io);
    const next = version ?? (await rebuildOf(service, { first, view }, left.signal));
    if (next) return next;
    const hasEnded = view.state === 'finished' || view.state === 'stopped';
    await (left.signal.aborted ? printing?.close() : printing?.finish(hasEnded));
    await mark?.save();
    if (isPrinted && io.closed.aborted) {
      await service.stop(first.job, 'now');
      return READER_LEFT;
    }
    if (left.signal.aborted) {
      await copy?.finish(service, false);
      const again = commandAt(target, flags.data, ['attach', view.name]);
      await following.say(`job ${view.name} keeps running; follow it with \`${again}\``);
      return 0;
    }
    if (hasEnded && publishedSinks(plan).length > 0) {
      const warnings = await finalWarnings(service, plan, isPrinted ? printing : null, io);
      following.outputWarnings = () => warnings;
    }
    await (hasEnded ? copy?.finish(service, true) : copy?.stop());
    const unwritten = unwrittenAfterFailure(plan, printing);
    await following.conclude(await withObstacle(fs, plan, view, obstacle), first, unwritten);
    const hasSeenEnd = !isResting(first.state);
    await awaitAfterRun(cluster, view, { io, signal: left.signal, hasSeenEnd });
    const isCompleted = view.state === 'finished' && !left.signal.aborted;
    // The run for the new input reports the dead letters.
    if (followed.loadNewInput && isCompleted && loadsNewInput({ id: job, spec }))
      return 'leaves-new-input';
    return await exitCodeOf(service, view, followed);
  } finally {
    interrupts.close();
    left.abort();
    close();
    await Promise.all([printing?.close(), copy?.stop()]);
  }
}

/** The sink whose results go to stdout, if any. @throws USAGE */
function printedSink(job: Pick<JobPlan, 'id' | 'spec'>, { print }: Flags): JobSink | undefined {
  const sinks = sinksOf(job);
  const piped = sinks.find(({ sink }) => isPipe(sink.file));
  if (piped !== undefined || !print) return piped;
  if (sinks.length === 1) return sinks[0];
  const problem = `--print cannot choose among the ${sinks.length} sinks of ${job.spec.name}; set \`file: '-'\` in the sink to print`;
  throw fault('USAGE', { problem });
}

/** Those of stdout, and of the HyDFS files once they have been written. */
async function finalWarnings(
  service: Service,
  plan: JobPlan,
  stdout: ResultWriter | null,
  io: Io,
): Promise<OutputWarning[]> {
  for (const each of publishedSinks(plan)) await whenPublished(service, each, io);
  const published = await publishedWarnings(clusterFiles(service), plan);
  return [...(stdout?.warnings() ?? []), ...published];
}

/** Waits for results that are written to their HyDFS file after the job has ended. */
async function whenPublished(service: Service, output: JobSink, { clock }: Io): Promise<void> {
  for (;;) {
    try {
      await service.stat(exportedFileName(output));
      return;
    } catch (error) {
      if (!isFault(error, 'FILE_MISSING')) throw error;
    }
    await service.job(output.id); // JOB_UNKNOWN when it was forgotten meanwhile
    await sleep(clock, PUBLISHED_MS);
  }
}

/** `rainstorm attach`: follows the job with this name or id. */
export async function attached(followed: Followed, job: string): Promise<ExitCode> {
  const { service, close } = await reachWithNotices(followed.target, followed.io);
  let found: JobView;
  try {
    found = await service.job(job);
  } finally {
    close();
  }
  return followInCluster(followed, found.job);
}

/** The leader publishes the files of a bounded job only if that completes. */
function unwrittenAfterFailure(plan: JobPlan, printing: ResultWriter | null): JobSink[] {
  const unprinted = (printing?.unwritten() ?? []).filter(({ sink }) => isPipe(sink.file));
  if (plan.spec.sources.some(({ follow }) => follow)) return unprinted;
  return [...unprinted, ...publishedSinks(plan)];
}

function publishedSinks(plan: JobPlan): JobSink[] {
  return sinksOf(plan).filter((output) => publishedName(output) !== null);
}
