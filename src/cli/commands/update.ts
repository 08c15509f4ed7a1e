/** `rainstorm update`. */
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import type { DryRun, Service, Updated } from '../../api/index.ts';
import { Fault, fault, isFault, present, randomId, systemRandom } from '../../core/index.ts';
import {
  clusterSpec,
  formatFreshness,
  type JobSettings,
  type JobSpec,
  planJob,
  withName,
} from '../../job/index.ts';
import {
  type SwitchedTables,
  storePackage,
  switchedTables,
  typesToRebuildWith,
  unstorePackage,
} from '../../job-manager/index.ts';
import { isResting, type JobView, jobCause } from '../../leader/index.ts';
import { clusterFiles } from '../cluster-files.ts';
import type { Command, ExitCode } from '../command.ts';
import type { CommandLine } from '../command-line.ts';
import { printDryRun } from '../dry-run.ts';
import { visible, visibleLines } from '../format/index.ts';
import { changedUploads } from '../input-uploads.ts';
import { type Io, write } from '../io.ts';
import { freshnessOf, settingsOf } from '../job-settings.ts';
import { packageFor } from '../job-upload.ts';
import { isScript, readSpec } from '../run.ts';
import { showTransfer } from '../transfer.ts';
import { printResult } from './print.ts';
import { ask, REACH_FLAGS } from './reach.ts';

/** How the reason of a failed job ends, which is the wrong advice for a version. */
const RUN_AGAIN =
  /(?:\.?; fix that and|; then|, and) run the (?:job|same command) again(?=$|\n+LINE )/;

/** With any of these, `--freshness` accompanies an update of the code. */
const EDIT_FLAGS = [
  'dropState',
  'fromNow',
  'rebuild',
  'keepState',
  'overwrite',
  'replaceRows',
  'args',
  'env',
] as const;

async function previewFreshness(line: CommandLine, io: Io, freshnessMs: number): Promise<DryRun> {
  const { name, job, state } = await ask(line, io, (service) => service.job(line.words[1]));
  const unchanged = { sources: [], views: [], sinks: [], discards: [], obstacles: [] };
  const notes = [
    `its freshness would become ${formatFreshness(freshnessMs)}, and it keeps its code`,
  ];
  return { name, job: { id: job, state }, action: 'update', ...unchanged, notes };
}

async function changeFreshness(line: CommandLine, io: Io, freshnessMs: number): Promise<ExitCode> {
  if (line.flags.dryRun)
    return printDryRun(line, io, await previewFreshness(line, io, freshnessMs));
  const request = {
    job: line.words[1],
    id: randomId(systemRandom),
    freshnessMs,
    keepsCode: true,
  } as const;
  const view = await ask(line, io, async (service) => {
    const { job, revision } = await service.update(request);
    return { ...(await service.job(job)), freshnessMs, revision };
  });
  const freshness = formatFreshness(freshnessMs);
  const text = `job ${view.name} (${view.job.slice(0, 8)}) has a freshness of ${freshness}, and keeps its code`;
  await printResult(line, io, { text, json: view });
  return 0;
}

async function update(line: CommandLine, io: Io): Promise<ExitCode> {
  if (line.flags.rebuild && line.flags.keepState)
    throw fault('USAGE', { problem: 'pass either --rebuild or --keep-state' });
  if (line.flags.rebuild && line.flags.fromNow)
    throw fault('USAGE', { problem: 'pass either --rebuild or --from-now' });
  const [, word] = line.words;
  const isFile = /\.(?:py|sql|ya?ml|json)$/.test(word) && existsSync(resolve(io.cwd, word));
  const isEdit = isFile || EDIT_FLAGS.some((flag) => line.given.includes(flag));
  const { freshnessMs } = freshnessOf(line.flags);
  if (freshnessMs !== undefined && !isEdit) return changeFreshness(line, io, freshnessMs);
  const own = isFile ? await readSpec(line, io) : null;
  const { name } = line.flags;
  const file = own !== null && name !== undefined ? withName(own, name) : own;
  if (line.flags.dryRun)
    return printDryRun(line, io, await previewUpdate(file?.name ?? word, { file, line, io }));
  let id = randomId(systemRandom);
  // A request is repeated when the job's process has exited, possibly because of this update.
  let first: JobView | undefined;
  const switched = async (service: Service) => {
    let before = await service.job(file?.name ?? word);
    first ??= before;
    for (; ; id = randomId(systemRandom)) {
      const outcome = await attempt(service, before, { id, file, line, io }).catch(
        unlessRebuilt(service, before),
      );
      const hadFailed = first.job === outcome?.view.job && isResting(first.state);
      if (outcome !== null) return { ...outcome, hadFailed };
      before = await service.job(before.name);
    }
  };
  const { view, revision, hadFailed } = await ask(line, io, switched, { waits: true });
  const job = `job ${view.name} (${view.job.slice(0, 8)})`;
  const why = view.reason === null ? '' : ` (${view.reason})`;
  const text = isResting(view.state)
    ? `${job} is updated to revision ${revision}, and is ${view.state}${why}`
    : `${job} is running revision ${revision}`;
  await printResult(line, io, { text, json: { ...view, revision } });
  return view.state === 'failed' && !hadFailed ? 1 : 0;
}

interface Change {
  readonly id: string;
  /** The job of the file that the command names, if it names one. */
  readonly file: JobSpec | null;
  readonly line: CommandLine;
  readonly io: Io;
}

/** What `update` would do to `job`. */
export function previewUpdate(job: string, change: Omit<Change, 'id'>): Promise<DryRun> {
  const line = { ...change.line, flags: { ...change.line.flags, dryRun: true } };
  return ask(line, change.io, async (service) => {
    const id = randomId(systemRandom);
    const { dryRun } = await send(service, await service.job(job), { ...change, line, id });
    return present(dryRun, 'a dry run is answered with a plan');
  });
}

/** A rebuild removes the job and its versions, and another job has its name. */
function unlessRebuilt(service: Service, { job, name }: JobView) {
  return async (error: unknown): Promise<null> => {
    if (!isFault(error, 'JOB_UNKNOWN') || (await service.job(name)).job === job) throw error;
    return null;
  };
}

/** Null if another attempt is needed. */
async function attempt(service: Service, before: JobView, change: Change) {
  const { stderr } = change.io;
  const updated = await send(service, before, change).catch(async (error) => {
    const isRefused = error instanceof Fault && error.domain === 'user';
    if (isRefused && error.code !== 'JOB_UNKNOWN' && !isResting(before.state)) {
      await write(stderr, `job ${before.name} keeps running its old code\n`);
    }
    throw error;
  });
  for (const note of updated.notes) await write(stderr, `${visibleLines(note)}\n`);
  const view = await restarted(service, updated.job, change.io);
  const isVersion = view.job === change.id || view.job !== before.job;
  if (!isVersion || !isResting(view.state)) return { ...updated, view };
  const [fs, plan] = [clusterFiles(service), planJob(view.job, await service.spec(view.job))];
  // Another attempt inherits those types.
  if (view.isPending && (await typesToRebuildWith(fs, plan, view)) !== null) return null;
  if (jobCause(view)?.kind === 'started-over') return null;
  const tables = await switchedTables(fs, plan);
  if (!view.isPending && !tables.no && !tables.maybe) return { ...updated, view };
  throw await notSwitched(service, view, tables, change.io);
}

async function notSwitched(
  service: Service,
  { name, state, reason }: JobView,
  { yes, maybe, no }: SwitchedTables,
  io: Io,
): Promise<Error> {
  const how = state === 'failed' ? state : `was ${state}`;
  const why = reason === null ? '' : `: ${reason.replace(RUN_AGAIN, '')}`;
  if (state !== 'cancelled' && (yes || maybe)) {
    const lists = { switched: yes, 'possibly switched': maybe, 'not switched': no };
    const tables = Object.entries(lists)
      .flatMap(([title, urls]) => (urls ? `${title}: ${urls.join(', ')}` : []))
      .join('; ');
    return fault('VERSION_HALF_SWITCHED', { name, how, why, tables });
  }
  const isRunning = !isResting((await service.job(name)).state);
  if (isRunning && state === 'failed')
    await write(io.stderr, `job ${name} keeps running its old code\n`);
  const again = isRunning || state === 'cancelled' ? '`rainstorm update`' : "the job's command";
  return fault('VERSION_ENDED', { name, how, why, again });
}

async function send(service: Service, { job }: JobView, change: Change): Promise<Updated> {
  const { id, line, io } = change;
  const file = change.file && withoutFreshness(change.file);
  const freshnessMs = freshnessOf(line.flags).freshnessMs ?? change.file?.freshnessMs;
  const stored = await service.spec(job);
  const isCluster = stored.names === 'hydfs';
  // A Python or SQL file alone does not give the job's inputs and options.
  const isOnlyScript = isScript(line.words[1]);
  if (file !== null && isOnlyScript) checkScript(stored, file);
  const given = file === null || isOnlyScript ? null : isCluster ? clusterSpec(file) : file;
  const {
    dropState = [],
    quiet,
    overwrite,
    replaceRows,
    rebuild,
    keepState,
    fromNow,
    dryRun,
  } = line.flags;
  const settings = given === null ? settingsOf(line.flags) : null;
  const request = {
    job,
    id,
    dropState,
    ...(given && { spec: given }),
    ...(settings && { settings }),
    ...(overwrite && { overwrite }),
    ...(replaceRows && { replaceRows }),
    ...(dryRun && { dryRun }),
    ...(rebuild && { rebuild }),
    ...(keepState && { keepState }),
    ...(fromNow && { fromNow }),
    ...(freshnessMs !== undefined && { freshnessMs }),
  };
  if (!isCluster || stored.code?.id === id) return service.update(request);
  if ((await service.jobs()).some((view) => view.job === id)) return service.update(request); // its files are in use
  for (const path of await changedUploads({ spec: stored, io, flags: line.flags }, stored)) {
    const text = `warning: ${path} has changed, but the job keeps reading the copy that was uploaded when it started; to change a table while a job runs, keep it in HyDFS`;
    await write(io.stderr, `${visible(text)}\n`);
  }
  const local = await packageFor(service, given ?? withArguments(stored, settings), {
    io,
    flags: line.flags,
    stored,
  });
  await unstorePackage(service, id, local); // of an attempt that lost its connection
  await showTransfer({ io, quiet, title: `uploading the files of ${stored.name}` }, (onProgress) =>
    storePackage(service, id, local, onProgress),
  );
  return service.update({ ...request, manifest: local.manifest });
}

function withoutFreshness({ freshnessMs: _, ...spec }: JobSpec): JobSpec {
  return spec;
}

/** The new arguments may name files to upload. */
function withArguments(stored: JobSpec, settings: JobSettings | null): JobSpec {
  const stages = stored.stages.map((stage) => ({ ...stage, args: settings?.args ?? stage.args }));
  return { ...stored, stages };
}

/** Waits until the new code runs and writes the results, or the job no longer does. */
async function restarted(service: Service, job: string, io: Io): Promise<JobView> {
  let view = await service.job(job);
  const shown = new Set<string>();
  for await (view of service.watch(job)) {
    if (view.state !== 'updating' && view.state !== 'starting' && !view.isPending) break;
    for (const outage of view.outages ?? []) {
      if (!shown.has(outage)) await write(io.stderr, `${visible(outage)}\n`);
      shown.add(outage);
    }
  }
  return view;
}

/** @throws USAGE unless the job runs the Python file of `file` */
function checkScript(stored: JobSpec, file: JobSpec): void {
  const pathsOf = ({ baseDir, stages }: JobSpec): string[] =>
    stages.filter(({ protocol }) => protocol !== 'none').map(({ run }) => resolve(baseDir, run));
  const [[given], paths] = [pathsOf(file), pathsOf(stored)];
  if (paths.includes(given)) return;
  const problem = `job ${stored.name} runs ${paths[0]}, not ${given}; copy your changes there`;
  throw fault('USAGE', { problem });
}

export const updateCommand: Command = {
  usage: 'update JOB',
  summary: 'switch a job to its edited scripts, keeping its state and position',
  help: `First loads the new code and checks that the stored state fits it; if not, the old code keeps
running. Then the job pauses at a commit boundary and continues with the new code, so no record is
lost or repeated. An edited query that needs other state is built beside the old one, and takes over
its tables once it has caught up; with --replace-rows, also tables to which it only adds rows.
So is any edit of a job with Python steps before a query, or between one and its table.
With --from-now, the delivered results stay, and the edited query applies only to the rest of the
input. Use it when that input cannot be read again; see \`rainstorm help edit-from-now\`.

JOB is a name or an id, or the file that started the job. With a job file, changes
to \`run\`, \`args\`, \`env\`, \`files\` and \`requirements\` are applied too. --args replaces the
arguments, and --env adds or replaces a variable. See \`rainstorm help code-changes\` for
Python, and \`rainstorm help edit-queries\` for SQL.

With a name or an id and no option but --freshness, only the freshness changes: the job does not
pause, and keeps its code. See \`rainstorm help freshness\`.`,
  flags: [...REACH_FLAGS, ...EDIT_FLAGS, 'dryRun', 'freshness', 'name', 'quiet', 'json'],
  words: [1, 1],
  run: update,
};
