/**
 * Inputs that lack a field of their stage's `keyBy`, and results that lack one of the sink's key or columns.
 *
 * 1. Such inputs share the empty key, and a remark says how many they are. Such results are dead letters.
 * 2. If none of them has the field, its name is wrong and the result a single group: the job has failed.
 * 3. Tasks count the missing fields of the tuples that they send, from the beginning of the job. An
 *    at-least-once task loses its counts with each attempt: after a second one, nothing is concluded.
 */
import type { Counts } from '../control/index.ts';
import { truncate } from '../core/index.ts';
import {
  absentCount,
  consumersOf,
  expectedColumns,
  type FieldRef,
  isUpsert,
  type JobPlan,
  type JobSink,
  NO_FIELD,
  senderTasks,
  sinksOf,
  sourcesReaching,
  stageSpecOf,
  type TaskRef,
  tasksOf,
} from '../job/index.ts';
import { sumCounts } from './counts.ts';
import type { JobTurn } from './job-turn.ts';
import type { AbsentColumn, JobView, StageView } from './view-types.ts';

/** The part of a job that is looked at. */
type Job = Pick<JobTurn, 'plan' | 'taskRecord'>;

/** Characters of an input that are shown. */
const SAMPLE_CHARS_MAX = 80;

export interface MissingField {
  /** null: a sink */
  readonly stage: number | null;
  /** the name of that sink, if the job has several */
  readonly sink?: string;
  readonly field: FieldRef;
  /** how many inputs of the stage, or results, lack the field */
  readonly tuples: number;
  /** how many there are */
  readonly of: number;
}

/** The field that all lack (2); null if there is none. */
export function wrongField(job: Job): MissingField | null {
  return missingFields(job).find(({ tuples, of }) => tuples === of) ?? null;
}

/** Why the job has failed (2); `sample`: one of the inputs, if one could be read. */
export function wrongFieldReason(
  { spec }: JobPlan,
  { stage, sink, field, of }: MissingField,
  sample: string | null,
): string {
  if (stage === null) {
    const all = of === 1 ? 'the only result lacks' : `all ${of} results lack`;
    return `the sink${sink === undefined ? '' : ` ${sink}`} keys results by ${nameOf(field)}, which ${all}; correct \`keyBy:\` in the sink`;
  }
  const all = of === 1 ? 'its only input' : `all ${of} of its inputs`;
  const such = sample === null ? '' : ` (for example ${truncate(sample, SAMPLE_CHARS_MAX)})`;
  const remedy =
    typeof field === 'number'
      ? 'columns are numbered from 0'
      : spec.sources[sourcesReaching(spec, stage)[0]].format === 'lines'
        ? 'to refer to the columns of a CSV file by name, set `format: csv` on its source'
        : 'use a column name from the header or a key of the JSON object';
  return `${spec.stages[stage - 1].name} groups by ${nameOf(field)}, which ${all} lack${such}; ${remedy}`;
}

/** Why the job has failed, if a sink names a column that no result has (`job/sink-columns.ts`). */
export function absentColumnReason(job: Job): string | null {
  for (const output of sinksOf(job.plan)) {
    const tasks = tasksOf(job.plan, output.stage);
    const counts = sumCounts(tasks.map((task) => job.taskRecord(task)?.done ?? {}));
    const column = absentColumns(output, counts).at(0);
    if (column === undefined || forgets(job, tasks)) continue;
    const { file, format } = output.sink;
    const declare = format === 'parquet' ? ', or list it in both `columns` and `types`' : '';
    return `no result for ${file === '-' ? 'stdout' : file} has the field '${column}'; correct that name in the sink, and start over with --restart; if the column may be empty, give the results that field as null${declare}`;
  }
  return null;
}

/** The same columns while the job runs, when a later result may still have them. */
export function viewAbsentColumns(
  plan: JobPlan,
  stages: readonly StageView[],
): Pick<JobView, 'absentColumns'> {
  const absent = sinksOf(plan).flatMap((output) => {
    const columns = absentColumns(output, stages[output.stage].counts);
    return columns.map((column) => ({ sink: output.sink.file, column }));
  });
  return absent.length === 0 ? {} : { absentColumns: absent };
}

export function describeAbsentColumn({ sink, column }: AbsentColumn): string {
  return `no result for ${sink === '-' ? 'stdout' : sink} so far has the field '${column}'`;
}

/** @param counts those of the stage that writes the sink */
function absentColumns(output: JobSink, counts: Counts): string[] {
  if (!counts.out) return [];
  return expectedColumns(output).filter((name) => counts[absentCount(name)] === counts.out);
}

/** A sentence for each field that some inputs lack (1). */
export function missingFieldRemarks(job: Job): string[] {
  return missingFields(job).flatMap(({ stage, field, tuples, of }) => {
    if (stage === null) return [];
    const { name } = job.plan.spec.stages[stage - 1];
    return `${tuples} of ${of} inputs of ${name} lack ${nameOf(field)} and share the empty key`;
  });
}

function missingFields(job: Job): MissingField[] {
  const { plan } = job;
  const ofStages = plan.spec.stages.flatMap(({ keyBy }, i) => {
    return lackedBy(job, i + 1, senderTasks(plan, i + 1), keyBy);
  });
  const ofSinks = sinksOf(plan).flatMap(({ name, sink, stage }) => {
    if (!isUpsert(sink) || sink.keyBy[0] === NO_FIELD) return [];
    const lacking = lackedBy(job, null, tasksOf(plan, stage), sink.keyBy);
    return name === null ? lacking : lacking.map((each) => ({ ...each, sink: name }));
  });
  return [...ofStages, ...ofSinks];
}

function lackedBy(
  job: Job,
  stage: number | null,
  senders: readonly TaskRef[],
  keyBy: readonly FieldRef[],
): MissingField[] {
  if (keyBy.length === 0) return [];
  if (forgets(job, senders)) return [];
  const of = sumOf(job, senders, () => 'out');
  return keyBy
    .map((field, n) => {
      const countOf = (producer: number): string => missingCount(job, producer, stage, n);
      return { stage, field, tuples: sumOf(job, senders, countOf), of };
    })
    .filter(({ tuples }) => tuples > 0);
}

/** The sum of a count over `tasks`; `countOf` names it in those of a stage. */
function sumOf(job: Job, tasks: readonly TaskRef[], countOf: (stage: number) => string): number {
  const done = tasks.map((task) => job.taskRecord(task)?.done?.[countOf(task.stage)]);
  return done.reduce<number>((sum, tuples) => sum + (tuples ?? 0), 0);
}

/** The count for field number `n` of `stage`, behind those of earlier consumers of the same producer. */
function missingCount({ plan }: Job, producer: number, stage: number | null, n: number): string {
  const before = consumersOf(plan, producer).filter((each) => stage !== null && each < stage);
  const fields = before.reduce((sum, each) => sum + stageSpecOf(plan, each).keyBy.length, 0);
  return `missing${fields + n}`;
}

function forgets(job: Job, senders: readonly TaskRef[]): boolean {
  if (job.plan.spec.exactlyOnce) return false;
  return senders.some((task) => task.stage > 0 && job.taskRecord(task)?.epoch !== 1);
}

function nameOf(field: FieldRef): string {
  return typeof field === 'number' ? `column ${field}` : `'${field}'`;
}
