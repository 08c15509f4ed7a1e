/**
 * Windows whose keys several tasks share. They close by the newest record of all keys, and each task gets only its own. So
 * a stage that no job file has is put in front of theirs. It is one task, does the steps up to the aggregate, and gives
 * each record its time and the newest one so far (`operators/rainstorm/_times.py`):
 *
 *   source ─▶ visits-times ─▶ visits      both run visits.py
 *
 * One task sees the records in one order, that of the source. Several would have to agree upon one: whoever takes the
 * least of what they have reached waits for each that has nothing to read, and loses other records as late in each run.
 */
import type { StageSpec } from './job-spec.ts';
import { freeStageName } from './written-graph.ts';

const SUFFIX = '-times';

const SCALAR = String.raw`(?:"(?:[^"\\]|\\.)*"|[^",[\]]+)`;
/** A line with times: its key and its record. */
const TIMED = new RegExp(
  String.raw`^\d+,\[(${SCALAR}|\[${SCALAR}(?:,${SCALAR})*\]),-?\d+,-?\d+,(.*)\]$`,
  's',
);

/** `stages` with that stage in front of each one that has its times `taken` from it. */
export function withTimesStages(stages: readonly StageSpec[]): readonly StageSpec[] {
  return stages.flatMap((stage) => {
    if (stage.times !== 'taken') return [stage];
    const alone = { tasks: 1, tasksMax: 0, movesState: false };
    const { sources: _, ...behind } = stage;
    const name = freeStageName(stage.name, SUFFIX, stages);
    return [
      { ...stage, ...alone, name, times: 'given' },
      { ...behind, from: [], processes: 1, keyBy: [0] },
    ];
  });
}

/** `letter` with the record that the user's function got, where its input was a line with times; pickled ones stay. */
export function withoutTimes<T extends Readonly<Record<'stage' | 'key' | 'value', string>>>(
  letter: T,
  stages: readonly Partial<Pick<StageSpec, 'name' | 'times'>>[],
): T {
  const isTimed = stages.some(({ name, times }) => name === letter.stage && times === 'taken');
  const found = isTimed ? TIMED.exec(letter.value) : null;
  if (found === null) return letter;
  const [, key, record] = found;
  return { ...letter, key: textOf(key), value: textOf(record.replace(/\},1$/, '}')) };
}

/** What a JSON text says; other values stay as they are written. */
function textOf(json: string): string {
  return json.startsWith('"') ? (JSON.parse(json) as string) : json;
}
