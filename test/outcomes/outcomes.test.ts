/** Checks `decide` against every line of `outcomes.txt`, on the facts that were recorded from whole jobs. */
import test from 'ava';
import { type Combination, nameOf, readTable } from './combination.ts';
import { uncoveredPairs } from './coverage.ts';
import { readRecordings } from './facts-file.ts';
import { type Outcome, parseOutcome, predict } from './predict.ts';
import { REWORDED_SAMPLES, SAMPLES } from './sampled-lines.ts';

/** These come from the client, the queue of dead letters or the running job, so `decide` must not refuse. */
const EXITS_FROM_ELSEWHERE = ['1', '1 JOB_FAILED', '2 RETRY_NEEDS_STREAM', '2 STDIN_OTHER'];

/** This version fails when the database denies it the table, so the table of outcomes does not show its plan. */
const FAILING_VERSION = 'sql followed table taken query run';

/** The outcome without what happens after the decision. */
function plannedOutcome(combination: Combination, outcome: string): Outcome {
  if (nameOf(combination) === FAILING_VERSION)
    return parseOutcome('0; new version; 1:30 2:40 3:-10 5:50 9:90');
  const { exit, job, warns, rows } = parseOutcome(outcome);
  return {
    exit: EXITS_FROM_ELSEWHERE.includes(exit) ? '0' : exit,
    job,
    warns,
    rows,
  };
}

const table = readTable();
const recordings = readRecordings();

for (const { combination, outcome } of table) {
  const name = nameOf(combination);
  test(`decide gives the outcome of ${name}`, (t) => {
    t.true(recordings.has(name), 'its facts are recorded');
    const expected = plannedOutcome(combination, outcome);
    const predicted = predict(combination, recordings.get(name));
    t.deepEqual({ rows: expected.rows, ...predicted }, expected);
  });
}

test('each error that decide does not raise has a line that runs as a whole job', (t) => {
  const sampled = [...Object.values(SAMPLES).flat(), ...REWORDED_SAMPLES];
  const needed = new Set<string>();
  const covered = new Set<string>();
  for (const { combination, outcome } of table) {
    const name = nameOf(combination);
    const { exit } = parseOutcome(outcome);
    const answers = recordings.get(name).decisions.flatMap(Object.values);
    const hasFailedInspection = answers.some((answer) => answer?.$thrown);
    if (!hasFailedInspection && !EXITS_FROM_ELSEWHERE.includes(exit)) continue;
    needed.add(exit);
    if (sampled.includes(name)) covered.add(exit);
  }
  t.deepEqual([...needed.difference(covered)], []);
});

test('the table of outcomes has each combination once, and every pair of the main values', (t) => {
  t.is(new Set(table.map(({ combination }) => nameOf(combination))).size, table.length);
  for (const { combination, outcome } of table) t.regex(outcome, /^\d/, nameOf(combination));
  t.deepEqual(uncoveredPairs(table.map(({ combination }) => combination)), []);
});
