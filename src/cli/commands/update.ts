/**
 * `rainstorm update`: switches a job to its edited code, and waits for the outcome.
 *
 * If the stored state fits the new code, the job continues in place with a new revision. Otherwise
 * the node builds a "version": a second job that is pending until it has caught up, and then takes
 * over the result tables of the old one. `--freshness` alone changes no code.
 *
 * `../send-update.ts` builds and sends the request.
 */
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import type { DryRun, Service, Updated } from '../../api/index.ts';
import { Fault, fault, isFault, present, randomId, systemRandom } from '../../core/index.ts';
import { formatFreshness, planJob, withName } from '../../job/index.ts';
import {
  type SwitchedTables,
  switchedTables,
  typesToRebuildWith,
} from '../../job-manager/index.ts';
import { isResting, type JobView, jobCause } from '../../leader/index.ts';
import { clusterFiles } from '../cluster-files.ts';
import type { Command, ExitCode } from '../command.ts';
import type { CommandLine } from '../command-line.ts';
import { printDryRun } from '../dry-run.ts';
import { visible, visibleLines } from '../format/index.ts';
import { type Io, write } from '../io.ts';
import { freshnessOf } from '../job-settings.ts';
import { readSpec } from '../read-spec.ts';
import { type Change, sendUpdate } from '../send-update.ts';
import { printResult } from './print.ts';
import { ask, REACH_FLAGS } from './reach.ts';

const JOB_FILE_NAME = /\.(?:py|sql|ya?ml|json)$/;

/** Matches advice such as "; fix that and run the job again", which is wrong for a failed version. */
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
  'param',
  'dropParam',
  'args',
  'env',
  'refresh',
  'schema',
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
    const { job, revision, notes } = await service.update(request);
    for (const note of notes) await write(io.stderr, `${visibleLines(note)}\n`);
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
  const [, target] = line.words;
  const isFile = JOB_FILE_NAME.test(target) && existsSync(resolve(io.cwd, target));
  const isEdit = isFile || EDIT_FLAGS.some((flag) => line.given.includes(flag));
  const { freshnessMs } = freshnessOf(line.flags);
  if (freshnessMs !== undefined && !isEdit) return changeFreshness(line, io, freshnessMs);

  let file = isFile ? await readSpec(line, io) : null;
  if (file !== null && line.flags.name !== undefined) file = withName(file, line.flags.name);
  const name = file?.name ?? target;
  if (line.flags.dryRun)
    return printDryRun(line, io, await previewUpdate(name, { file, line, io }));

  const { view, revision, hadFailed } = await switchCode(name, { file, line, io });
  const job = `job ${view.name} (${view.job.slice(0, 8)})`;
  const text = isResting(view.state)
    ? `${job} is updated to revision ${revision}, and is ${view.state}${detailOf(view, hadFailed)}`
    : `${job} is running revision ${revision}`;
  await printResult(line, io, { text, json: { ...view, revision } });
  return view.state === 'failed' && !hadFailed ? 1 : 0;
}

/** The cause of an earlier failure is left out, because the edit may have removed it. */
function detailOf({ state, reason }: JobView, hadFailed: boolean): string {
  if (state === 'failed' && hadFailed) return ' until you start it again';
  return reason === null ? '' : ` (${reason})`;
}

/** Attempts the update until it has an outcome. `hadFailed`: the job was not running before it. */
function switchCode(name: string, change: Omit<Change, 'id'>) {
  // `ask` repeats the request if the job's process exits, possibly because of this update. The id
  // and the original state of the job must survive that.
  let id = randomId(systemRandom);
  let original: JobView | undefined;
  const request = async (service: Service) => {
    let before = await service.job(name);
    original ??= before;
    for (;;) {
      const outcome = await attemptUpdate(service, before, { ...change, id }).catch(
        nullIfRebuilt(service, before),
      );
      if (outcome !== null) {
        const hadFailed = original.job === outcome.view.job && isResting(original.state);
        return { ...outcome, hadFailed };
      }
      before = await service.job(before.name);
      id = randomId(systemRandom);
    }
  };
  return ask(change.line, change.io, request, { waits: true });
}

/** What `update` would do to `job`. */
export function previewUpdate(job: string, change: Omit<Change, 'id'>): Promise<DryRun> {
  const line = { ...change.line, flags: { ...change.line.flags, dryRun: true } };
  return ask(line, change.io, async (service) => {
    const id = randomId(systemRandom);
    const { dryRun } = await sendUpdate(service, await service.job(job), { ...change, line, id });
    return present(dryRun, 'a dry run is answered with a plan');
  });
}

/** An error handler that returns null if a rebuild has replaced the job by another of its name. */
function nullIfRebuilt(service: Service, { job, name }: JobView) {
  return async (error: unknown): Promise<null> => {
    if (!isFault(error, 'JOB_UNKNOWN') || (await service.job(name)).job === job) throw error;
    return null;
  };
}

/** Sends the update and waits for its outcome. Returns null if another attempt is needed. */
async function attemptUpdate(
  service: Service,
  before: JobView,
  change: Change,
): Promise<(Updated & { view: JobView }) | null> {
  const { stderr } = change.io;
  const updated = await sendUpdate(service, before, change).catch(async (error) => {
    const isRefused = error instanceof Fault && error.domain === 'user';
    if (isRefused && error.code !== 'JOB_UNKNOWN' && !isResting(before.state)) {
      await write(stderr, `job ${before.name} keeps running its old code\n`);
    }
    throw error;
  });
  for (const note of updated.notes) await write(stderr, `${visibleLines(note)}\n`);
  const view = await awaitRestart(service, updated.job, change.io);
  const isVersion = view.job === change.id || view.job !== before.job;
  if (!isVersion || !isResting(view.state)) return { ...updated, view };

  // The version is no longer running. Find out whether it took over the tables first.
  const fs = clusterFiles(service);
  const plan = planJob(view.job, await service.spec(view.job));
  // If it found that it needs other column types, the next attempt inherits them.
  if (view.isPending && (await typesToRebuildWith(fs, plan, view)) !== null) return null;
  if (jobCause(view)?.kind === 'started-over') return null;
  const tables = await switchedTables(fs, plan);
  const hasSwitchedAll = !view.isPending && !tables.no && !tables.maybe;
  if (hasSwitchedAll) return { ...updated, view };
  throw await notSwitchedError(service, view, tables, change.io);
}

/** The error for a version that ended before it had taken over all tables. */
async function notSwitchedError(
  service: Service,
  { name, state, reason }: JobView,
  { yes, maybe, no }: SwitchedTables,
  io: Io,
): Promise<Error> {
  const how = state === 'failed' ? state : `was ${state}`;
  const why = reason === null ? '' : `: ${reason.replace(RUN_AGAIN, '')}`;
  if (yes || maybe) {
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

/** Waits until the new code runs and writes the results, or the job no longer does. */
async function awaitRestart(service: Service, job: string, io: Io): Promise<JobView> {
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
Python, and \`rainstorm help edit-queries\` for SQL. --refresh changes who computes the followed
views of a query. --schema gives the job a new or edited schema file. --param sets one
parameter of a query, and the others keep their values.

With a name or an id and no option but --freshness, only the freshness changes: the job does not
pause, and keeps its code. See \`rainstorm help freshness\`.`,
  flags: [...REACH_FLAGS, ...EDIT_FLAGS, 'dryRun', 'freshness', 'name', 'quiet', 'json'],
  words: [1, 1],
  run: update,
};
