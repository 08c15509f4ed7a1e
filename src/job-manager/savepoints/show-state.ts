/**
 * Serves `rainstorm state`, which lists the stateful steps and views of a job, or prints the rows of one
 * of them.
 *
 * Only the job's own code can decode its state. So a separate Python process loads the committed state of
 * each task in turn, and answers the request. The running job is not disturbed.
 */
import { existsSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import type { StateQuery, StoredView } from '../../api/index.ts';
import { fault, isFault } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import {
  isMainPart,
  isRemovedStage,
  type JobPlan,
  type TaskRef,
  tasksOf,
} from '../../job/index.ts';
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
  /** The name of the stage that the user wrote, which the planner may have split into several. */
  readonly of: string;
  /** The numbers of the stages that hold its state. A partitioned query has several. */
  readonly stages: readonly number[];
}

/** Yields JSON lines: the rows of `step` or, without it, one for each view. @throws STATE_UNAVAILABLE */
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
  const loaderOf = (stateful: Step): LoadedTasks => {
    const loading = { plan, step: stateful, readsLog, skipsRows };
    return () => loadedTasks(options, loading, refused);
  };
  const listing: Listing = {
    action: outline ? 'outline' : 'views',
    first: skipsRows ? null : first,
  };
  if (step !== undefined) return yield* showNamed(steps, { name: step, key, loaderOf }, refused);
  for (const stateful of steps) {
    const { name, kind } = stateful;
    if (outline && kind !== 'sql') continue;
    const views: StoredView[] =
      kind === 'sql'
        ? await listViews({ step: name, tasks: loaderOf(stateful) }, listing)
        : [{ name, kind, step: name, text: '', reads: [], note: '', operators: [] }];
    for (const view of views) yield Buffer.from(`${JSON.stringify(view)}\n`);
  }
}

function statefulSteps(plan: JobPlan): Step[] {
  return plan.spec.stages.flatMap(({ part, logsState }, i) => {
    if (!logsState || part === undefined || isRemovedStage(plan.spec, i + 1)) return [];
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
  readonly loaderOf: (step: Step) => LoadedTasks;
}

/** Yields the stored rows of the step, view or output `name`. */
async function* showNamed(
  steps: readonly Step[],
  { name, key, loaderOf }: Named,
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
    for await (const process of loaderOf(found[0])()) {
      const chunks = process.chunks({ action: 'show', step: found[0].name, key });
      for await (const { data } of chunks) yield data;
    }
    return;
  }

  // Unless `name` is a query, it may be a view or an output of any query.
  const known = steps.filter(({ kind }) => kind !== 'sql').map((step) => step.name);
  const queries = found.length === 1 ? found : steps.filter(({ kind }) => kind === 'sql');
  let isShown = false;
  for (const query of queries) {
    const asked = { name: found.length === 1 ? query.name : name, key };
    const otherNames = yield* showRows({ step: query.name, tasks: loaderOf(query) }, asked);
    if (otherNames === null) isShown = true;
    else known.push(...otherNames);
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

/**
 * Loads each task of a step into one process, and yields the process each time. A finished task of a query
 * is yielded without state, because its views can still be described.
 */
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

/**
 * Loads the state of one task, and starts again if the task trims its logs meanwhile. Returns false if the
 * task has finished, and so has no state left.
 */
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
      // The state of keys from other tasks is newer than the log only until this task has logged it.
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
