/** `rainstorm state`: loads the committed state of each task of a step into a process of its own. The job is not involved. */
import { existsSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import type { StateQuery, StoredView } from '../../api/index.ts';
import { fault, isFault } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import { isMainPart, type JobPlan, type TaskRef, tasksOf } from '../../job/index.ts';
import { arrivedStates, stageProgress, storedState } from '../../worker/index.ts';
import type { KnownJobs } from '../runs/known-jobs.ts';
import { hasEnded } from '../stored/job-disk.ts';
import { type Listing, type LoadedTasks, listViews, showRows } from './show-views.ts';
import { beginningOf, partsOf, StateProcess, type StateProcessOptions } from './state-process.ts';

export interface ShowStateOptions extends StateProcessOptions {
  readonly known: KnownJobs;
  readonly fs: FileSystem;
}

const STATELESS_KINDS: readonly string[] = ['filter', 'transform', 'batch', 'late'];

type Refused = (problem: string) => Error;

interface Step {
  readonly name: string;
  readonly kind: string;
  /** The stage as the user wrote it. */
  readonly of: string;
  /** A partitioned query has state in all parts of its file. */
  readonly stages: readonly number[];
}

/** JSON lines. @throws STATE_UNAVAILABLE */
export async function* showState(
  options: ShowStateOptions,
  { job, step, key, first = 0, outline }: StateQuery,
): AsyncGenerator<Uint8Array> {
  const record = options.known.record(job);
  const refused: Refused = (problem) => fault('STATE_UNAVAILABLE', { name: record.name, problem });
  const skipsRows = outline === 'submitted' || outline === 'logged';
  if (hasEnded(record) && !skipsRows) throw refused(`it is ${record.state}, and has no state left`);
  const readsLog = outline !== 'submitted' && !hasEnded(record);
  const plan = options.known.planOf(record.job);
  const { names, baseDir } = plan.spec;
  if (names === 'local' && !existsSync(baseDir)) {
    throw refused(`its folder ${baseDir} is gone; if you moved it, resume the job there first`);
  }
  const steps = statefulSteps(plan);
  const tasks = (of: Step) => () =>
    loadedTasks(options, { plan, step: of, readsLog, skipsRows }, refused);
  const listing: Listing = {
    action: outline ? 'outline' : 'views',
    first: skipsRows ? null : first,
  };
  if (step !== undefined) return yield* showNamed(steps, { name: step, key, tasks }, refused);
  for (const each of steps) {
    const { name, kind } = each;
    if (outline && kind !== 'sql') continue;
    const views: StoredView[] =
      kind === 'sql'
        ? await listViews({ step: name, tasks: tasks(each) }, listing)
        : [{ name, kind, step: name, text: '', reads: [], note: '', operators: [] }];
    for (const view of views) yield Buffer.from(`${JSON.stringify(view)}\n`);
  }
}

function statefulSteps(plan: JobPlan): Step[] {
  return plan.spec.stages.flatMap(({ part, logsState }, i) => {
    if (!logsState || part === undefined) return [];
    const stateful = (part.details ?? []).filter(
      ({ kind }) => !STATELESS_KINDS.includes(kind) && (kind !== 'sql' || isMainPart(part)),
    );
    return stateful.map(({ name, kind }) => {
      const stages = kind === 'sql' ? partsOf(plan, part.of) : [i + 1];
      return { name, kind, of: part.of, stages };
    });
  });
}

interface Named {
  /** A view, an output, or a step, which may be qualified as `STAGE/STEP`. */
  readonly name: string;
  readonly key: string | undefined;
  readonly tasks: (step: Step) => LoadedTasks;
}

async function* showNamed(
  steps: readonly Step[],
  { name, key, tasks }: Named,
  refused: Refused,
): AsyncGenerator<Uint8Array> {
  if (steps.length === 0) throw refused('it has no Python step whose state this release stores');
  const qualified = (step: Step): string => `${step.of}/${step.name}`;
  const found = steps.filter((step) => step.name === name || qualified(step) === name);
  if (found.length > 1) {
    const choices = found.map(qualified).join(', ');
    throw refused(`several stages have a step ${name}; choose one of ${choices}`);
  }
  if (found.length === 1 && found[0].kind !== 'sql') {
    for await (const process of tasks(found[0])()) {
      const chunks = process.chunks({ action: 'show', step: found[0].name, key });
      for await (const { data } of chunks) yield data;
    }
    return;
  }
  const known = steps.filter(({ kind }) => kind !== 'sql').map((step) => step.name);
  const queries = found.length === 1 ? found : steps.filter(({ kind }) => kind === 'sql');
  let isShown = false;
  for (const query of queries) {
    const asked = { name: found.length === 1 ? query.name : name, key };
    const others = yield* showRows({ step: query.name, tasks: tasks(query) }, asked);
    if (others === null) isShown = true;
    else known.push(...others);
  }
  if (isShown) return;
  const what = queries.length === 0 ? 'stateful step' : 'view, output or stateful step';
  throw refused(`it has no ${what} ${name}; choose one of ${[...new Set(known)].join(', ')}`);
}

interface Loading {
  readonly plan: JobPlan;
  readonly step: Step;
  readonly readsLog: boolean;
  /** Queries restore only their plans. */
  readonly skipsRows: boolean;
}

/** A finished task of a query is yielded without state, because its views can still be described. */
async function* loadedTasks(
  options: ShowStateOptions,
  { plan, step: { kind, stages }, readsLog, skipsRows }: Loading,
  refused: Refused,
): AsyncGenerator<StateProcess> {
  const remedy = `apply it with \`rainstorm update ${plan.spec.name}\``;
  const process = await StateProcess.start(options, { plan, stage: stages[0] }, refused, remedy);
  try {
    await process.request({ ...beginningOf(plan, stages[0]), skipsRows });
    for (const task of stages.flatMap((stage) => tasksOf(plan, stage))) {
      if (readsLog && (await load(options.fs, process, { plan, task }))) yield process;
      else if (kind === 'sql') {
        await process.beginTask(plan, task.stage);
        yield process;
      }
    }
  } finally {
    await process.close();
  }
}

/** False if the task has finished, and so has emitted all of its state. Starts again if the task trims its logs. */
async function load(
  fs: FileSystem,
  process: StateProcess,
  { plan, task }: { readonly plan: JobPlan; readonly task: TaskRef },
): Promise<boolean> {
  for (;;) {
    try {
      const { isFinished, moved } = await stageProgress(fs, plan, { ...task, epoch: 0 });
      if (isFinished) return false;
      await process.beginTask(plan, task.stage);
      const arrived = await arrivedStates(fs, task, moved?.taken ?? {});
      for await (const data of storedState(fs, task))
        await process.request({ action: 'load' }, data);
      // Moved keys are newer than the log only until the task has logged them.
      const now = await stageProgress(fs, plan, { ...task, epoch: 0 });
      if (!isDeepStrictEqual(now.moved, moved)) continue;
      for await (const data of arrived?.read() ?? [])
        await process.request({ action: 'load' }, data);
      return true;
    } catch (error) {
      if (!isFault(error, 'FILE_TRIMMED')) throw error;
    }
  }
}
