import test from 'ava';
import { parseJobFile, resolveKeys } from '../../src/job/index.ts';

/** Settles stages given as [type, bundled operator or null, args, more]. */
function resolve(...stages: [string, string | null, string[], object?][]) {
  const list = stages.map(([type, run, args, more], i) => {
    return { name: `s${i}`, type, run: run ?? 'own.py', args, tasks: 4, ...more };
  });
  const job = { sources: [{ file: 'a' }], stages: list, sink: { file: 'b' } };
  const spec = parseJobFile(JSON.stringify(job), 'job.yaml');
  return resolveKeys(
    spec,
    stages.map(([, run]) => run),
  );
}

test('count_by_column groups by its column, wherever it stands', (t) => {
  const { stages, notes } = resolve(
    ['transform', null, []],
    ['aggregate', 'count_by_column', ['2']],
    ['aggregate', 'count_by_column', ['country']],
  );
  t.deepEqual(
    stages.map(({ keyBy, tasks }) => [keyBy, tasks]),
    [
      [[], 4],
      [[2], 4],
      [['country'], 4],
    ],
  );
  t.deepEqual(notes, []);
});

test('an aggregate behind stages that set no key runs as one task, and says so', (t) => {
  const { stages, notes } = resolve(
    ['filter', null, []],
    ['transform', 'project', ['1']],
    ['aggregate', null, []],
  );
  t.is(stages[2].tasks, 1);
  t.regex(notes[0], /^s2 runs as one task, not 4: .*keyBy/);
});

test('an aggregate behind a stage that sets a key keeps its tasks', (t) => {
  const keyed = [
    resolve(['transform', null, []], ['aggregate', null, []]),
    resolve(['transform', 'project', ['--key', '1', '1']], ['aggregate', null, []]),
    resolve(['filter', null, [], { keyBy: 1 }], ['aggregate', null, []]),
    resolve(['aggregate', null, [], { keyBy: 'a.b' }]),
  ];
  for (const { stages, notes } of keyed) t.deepEqual([stages.at(-1)?.tasks, notes], [4, []]);
});
