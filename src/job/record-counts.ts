/**
 * Turns what a task or a stage has counted into the numbers of records that users see.
 *
 * A task counts messages, and not every message is one record (see `NamedCount`). Its own `filtered` only
 * balances each batch for `verify`, so it is shown only where `recordsFiltered` has no exact count.
 */
import { inputsOf } from './job-graph.ts';
import type { JobSpec, StageSpec } from './job-spec.ts';
import { queriesOf } from './queries.ts';

type CountName = 'in' | 'out' | 'filtered' | 'dead' | 'unmatched';
type Correction = 'marks' | 'sentMarks' | 'packed' | 'sentPacked' | 'boundaries' | 'unfiltered';
type MessageCounts = { readonly [Name in CountName | Correction]?: number };

/** These steps give a record at most one result, and at once, unless their process reports `unmatched`. */
const MATCHED_KINDS = ['filter', 'transform', 'unique', 'union', 'sql'];

/** The records that were consumed, without control messages, markers and blank rows. */
export function recordsIn(counts: MessageCounts): number {
  // A Parquet row group counts once in `in` and `out`. Its other rows are stored under keys of their own.
  const { in: consumed = 0, marks = 0, packed: extraGroupRows = 0 } = counts;
  return consumed - marks + extraGroupRows;
}

/** The records that were emitted, without control messages. */
export function recordsOut(counts: MessageCounts): number {
  const { out: emitted = 0, sentMarks = 0, sentPacked: extraGroupRows = 0 } = counts;
  return emitted - sentMarks + extraGroupRows;
}

/**
 * The input records of stage number `stage` that neither had a result nor failed; null if that is unknown.
 * @param counts as tasks report them, so `dead` does not include the results that a sink has rejected
 */
export function recordsFiltered(
  spec: JobSpec,
  stage: number,
  counts: MessageCounts,
): number | null {
  if (stage === 0) return 0;
  const { protocol, type } = spec.stages[stage - 1];
  const { filtered = 0, dead = 0, unmatched = 0 } = counts;
  switch (protocol) {
    case 'none':
      return 0;
    case 'lines':
      // An aggregate also answers `filter` for a record that counts in a later result.
      return type === 'aggregate' && filtered > 0 ? null : filtered;
    case 'text':
      // Only the lines of a filter show which inputs they belong to.
      return type === 'filter' ? filtered : null;
    case 'batch': {
      // Results do not name their inputs, so only the totals can be compared.
      if (unmatched > 0 || !hasMatchedResults(spec, stage)) return null;
      return Math.max(0, recordsIn(counts) - recordsOut(counts) - dead);
    }
  }
}

/** The inputs of each batch less its results. That equals the filtered records if each input has at most one result, at once. */
export function surplusInputs({
  filtered = 0,
  boundaries = 0,
  unfiltered = 0,
}: MessageCounts): number {
  return filtered - boundaries - unfiltered;
}

/** Whether the plan of a Python or SQL stage neither repeats records, nor combines or delays them. */
function hasMatchedResults(spec: JobSpec, stage: number): boolean {
  const { part, type } = spec.stages[stage - 1];
  if (part?.details === undefined) return type !== 'aggregate' && (part?.outputs.length ?? 1) === 1;
  // After such an edit, the totals include the results of other steps and outputs.
  if (spec.editedGraph !== undefined) return false;
  const ofFile = spec.stages.filter((other) => other.part?.of === part.of);
  const producers = inputsOf(spec.stages, stage).map((input) => spec.stages[input - 1]);
  const mergesTasks = ofFile.some(
    (other) => producers.includes(other) && other.part?.mode === 'keyed',
  );
  const operators = queriesOf(spec, { part }).flatMap(({ plan }) => plan?.operators ?? []);
  return (
    part.details.every(({ kind }) => MATCHED_KINDS.includes(kind)) &&
    operators.every(({ name }) => name === 'select') &&
    !mergesTasks &&
    !copiesRecords(ofFile)
  );
}

/** Whether the stages of one file have branches, or a join, whose table may go to every task. */
function copiesRecords(stages: readonly StageSpec[]): boolean {
  const steps = stages.flatMap(({ part }) => part?.details ?? []);
  const read = steps.flatMap(({ inputs }) => inputs);
  return (
    stages.some(({ part }) => part?.outputs.length !== 1) ||
    new Set(read).size < read.length ||
    steps.some(({ kind }) => kind === 'join')
  );
}
