/** `rainstorm tasks`: a column of its listing is a row of `taskColumns`. */

import type { HotKeyView, Service } from '../../api/index.ts';
import { isLive } from '../../control/index.ts';
import { recordsIn, recordsOut } from '../../job/index.ts';
import {
  describeLimit,
  isResting,
  type JobView,
  shownRate,
  type TaskView,
} from '../../leader/index.ts';
import type { Command, ExitCode } from '../command.ts';
import type { CommandLine } from '../command-line.ts';
import { humanCount, humanPercent, humanRate, visible } from '../format/index.ts';
import { type Io, write } from '../io.ts';
import { countOf, printJson, printListing, type Shown } from './print.ts';
import { ask, REACH_FLAGS } from './reach.ts';

const taskColumns: readonly Shown<TaskView>[] = [
  // A node that has left the cluster has an id and no address: `host:port#boot id`.
  { title: 'VM', cell: ({ vm }) => vm?.replace(/#.*/, '') ?? null },
  { title: 'PID', cell: ({ pids }) => pids.join(',') },
  { title: 'TASK', cell: ({ name }) => name },
  {
    title: 'STATE',
    cell: ({ state, hasKeys }) => (state === 'running' && hasKeys === false ? 'no keys' : state),
  },
  { title: 'EPOCH', align: 'right', cell: ({ epoch }) => epoch },
  {
    title: 'IN',
    align: 'right',
    cell: ({ counts }) => (counts.in === undefined ? null : humanCount(recordsIn(counts))),
  },
  {
    title: 'OUT',
    align: 'right',
    cell: ({ counts }) => (counts.out === undefined ? null : humanCount(recordsOut(counts))),
  },
  { title: 'RATE', align: 'right', cell: (task) => humanRate(shownRate(task)) },
  {
    title: 'BUSY',
    align: 'right',
    cell: ({ busy }) => humanPercent(busy, 1),
  },
  { title: 'OPERATOR', keep: 'end', cell: ({ operator }) => operator },
  { title: 'LOG FILE', keep: 'end', cell: ({ logFile }) => logFile },
];

/** A task, or a step of the stream that it runs. */
interface ListedTask {
  readonly task: TaskView;
  readonly step: string | null;
}

const rowColumns: readonly Shown<ListedTask>[] = taskColumns.map((column) => ({
  ...column,
  cell: ({ task, step }) => (step === null ? column.cell(task) : stepCell(column, task, step)),
}));

function stepCell({ title }: Shown<TaskView>, task: TaskView, step: string): string | null {
  if (title === 'TASK') return `${task.name} ${step}`;
  return title === 'IN' || title === 'OUT' ? countOf(task, `${step}.${title.toLowerCase()}`) : null;
}

/** A task with the steps of its stream, which are one loop in its process. */
function withSteps(task: TaskView): readonly ListedTask[] {
  const steps =
    task.steps ?? Object.keys(task.counts).flatMap((name) => /^(.+)\.in$/s.exec(name)?.[1] ?? []);
  return [null, ...steps].map((step) => ({ task, step }));
}

const keyColumns: readonly Shown<HotKeyView>[] = [
  { title: 'TASK', cell: ({ task }) => task },
  { title: 'SHARE', align: 'right', cell: ({ share }) => humanPercent(share, 1) },
  { title: 'KEY', cell: ({ key }) => key },
];

async function tasks(line: CommandLine, io: Io): Promise<ExitCode> {
  const job = line.words.at(1);
  if (line.flags.hot) return hotKeys(line, io);
  const { rows, jobs } = await ask(line, io, (service) => tasksOf(service, job), { brief: true });
  const none =
    job === undefined
      ? 'no job is running; use `rainstorm tasks JOB` to list the tasks of a finished job'
      : 'no tasks yet';
  if (line.flags.json) await printJson(io, rows);
  else await printListing(line, io, { rows: rows.flatMap(withSteps), columns: rowColumns, none });
  for (const { name, state, stages, outages = [] } of line.flags.json ? [] : jobs) {
    for (const outage of outages) await write(io.stderr, `${visible(name)}: ${visible(outage)}\n`);
    const limit = isResting(state) || outages.length > 0 ? null : describeLimit(stages);
    if (limit !== null) await write(io.stderr, `${visible(name)}: ${visible(limit)}\n`);
  }
  return 0;
}

async function hotKeys(line: CommandLine, io: Io): Promise<ExitCode> {
  const rows = await ask(
    line,
    io,
    async (service) => {
      const jobs = line.words.slice(1);
      const live = jobs.length > 0 ? jobs : (await liveJobs(service)).map(({ job }) => job);
      return (await Promise.all(live.map((job) => service.hotKeys(job)))).flat();
    },
    { brief: true },
  );
  const sorted = rows.toSorted((a, b) => b.share - a.share);
  const none = 'no task has received keyed records yet';
  await printListing(line, io, { rows: sorted, columns: keyColumns, none });
  return 0;
}

async function liveJobs(service: Service): Promise<readonly JobView[]> {
  return (await service.jobs()).filter(({ state }) => isLive(state));
}

interface ListedTasks {
  readonly rows: readonly TaskView[];
  readonly jobs: readonly JobView[];
}

/** The tasks of `job`, or of all unfinished jobs. */
async function tasksOf(service: Service, job: string | undefined): Promise<ListedTasks> {
  const jobs = job === undefined ? await liveJobs(service) : [await service.job(job)];
  const rows = (await Promise.all(jobs.map((view) => service.tasks(view.job)))).flat();
  return { rows, jobs };
}

export const tasksCommand: Command = {
  usage: 'tasks [JOB]',
  summary: 'list the tasks of a job, or of all unfinished jobs',
  help: `For each task, shows its machine (VM), the PIDs of its operators, its name as job/stage[index], its
state, its epoch (attempt number), records in and out, records per second, how busy its operator is,
the operator, and its log file, which includes the operator's stderr. A task in the state "no keys"
is a spare that stays idle until its stage scales up. If a task runs a Python file with several
steps, they are listed below it. JOB is a name, an id, or at least the first six characters of an id.

A line below the table names the bottleneck stage and the number of tasks that it needs to keep up.
--hot lists the most frequent keys of each task, based on a sample. All records with the same key go
to one task, so adding tasks does not relieve a hot key.`,
  flags: [...REACH_FLAGS, 'hot', 'json'],
  words: [0, 1],
  run: tasks,
};
