import { existsSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { slowestOf, tallyOf, verdictOf } from '../../scripts/lib/ava-tally.mjs';
import { tagTitle, withOwnFiles } from '../../scripts/lib/grouped-titles.mjs';
import { selectTests } from '../../scripts/lib/test-files.mjs';
import { groupsOf } from '../../scripts/lib/test-groups.mjs';
import { isInHalf, SERIES, SOAK_ONLY } from '../../scripts/lib/test-series.mjs';
import { projectRoot } from '../helpers/processes.ts';

const testFile = join(projectRoot, 'test', 'wire', 'a.test.ts');
const selected = (title: string) => ({ type: 'selected-test', testFile, title });
const passed = (title: string) => ({ type: 'test-passed', testFile, title });
const failed = (title: string) => ({ type: 'test-failed', testFile, title });
const end = { type: 'end' };
const fine = { code: 0, signal: null };
const bad = { code: 1, signal: null };

test('passed tests are counted by their folder', (t) => {
  const tally = tallyOf(
    [selected('one'), selected('two'), passed('one'), passed('two'), end],
    fine,
  );
  t.deepEqual(tally, { passed: 2, failed: 0, failures: [], skips: [], summary: 'wire 2' });
});

test('a failed test is counted once and named', (t) => {
  const tally = tallyOf([selected('one'), selected('two'), passed('one'), failed('two'), end], bad);
  t.is(tally.failed, 1);
  t.deepEqual(tally.failures, ['test/wire/a.test.ts › two']);
});

test('a test that never ended is a failure, also when ava says nothing', (t) => {
  t.is(tallyOf([selected('one'), selected('two'), passed('one'), end], fine).failed, 1);
});

test('a crash of ava after passing tests is a failure', (t) => {
  const tally = tallyOf([selected('one'), passed('one')], { code: null, signal: 'SIGKILL' });
  t.deepEqual(tally.failures, ['ava ended before the run was complete (SIGKILL)']);
  t.is(tallyOf([selected('one'), passed('one')], fine).failed, 1);
  t.is(tallyOf([selected('one'), passed('one'), end], bad).failed, 1);
});

test('an expected file whose tests did not run is a failure', (t) => {
  const grouped = tagTitle('test/wire/b.test.ts', 'two');
  const events = [selected('one'), selected(grouped), passed('one'), passed(grouped), end];
  const expected = ['a', 'b', 'c'].map((name) => `test/wire/${name}.test.ts`);
  t.deepEqual(tallyOf(events, fine, expected).failures, [
    'test/wire/c.test.ts: none of its tests ran',
  ]);
});

test('a group has only files that were selected', (t) => {
  const files = ['test/core/crc32.test.ts', 'test/core/spare-bytes.test.ts'];
  const [first, second] = files.map((file) => join(projectRoot, file));
  t.deepEqual(groupsOf(files), { [first]: [second] });
});

test('a test belongs to the half of its tag, or else to that of its file', (t) => {
  const halvesOf = (file: string, title: string) =>
    ['short', 'long'].filter((half) => isInHalf(half, file, title));
  const [usual, listed] = ['test/sdk/python.test.ts', 'test/connectors/kafka/kafka.test.ts'];
  const tagged = (half: string) => `a @${half}`;
  t.deepEqual(halvesOf(usual, 'a'), ['short']);
  t.deepEqual(halvesOf(usual, tagged('long')), ['long']);
  t.deepEqual(halvesOf(listed, 'a'), ['long']);
  t.deepEqual(halvesOf(listed, `${tagged('short')} (skipped: no Java)`), ['short']);
  t.throws(() => halvesOf('test/core/crc32.test.ts', tagged('long')), { message: /never run/ });
});

test('every file that is listed as long exists', (t) => {
  t.deepEqual(
    [...SERIES, ...SOAK_ONLY].filter((file) => !existsSync(join(projectRoot, file))),
    [],
  );
});

test('a run of no tests is a failure', (t) => {
  t.deepEqual(tallyOf([end], fine).failures, ['no test was run']);
  t.is(tallyOf([], fine).failed, 1);
});

test('a skipped test is listed with its reason, and fails a run that allows no skips', (t) => {
  const skipped = { ...selected('two (skipped: no gcc (or cc))'), skip: true };
  const tally = tallyOf([selected('one'), skipped, passed('one'), end], fine);
  t.deepEqual(verdictOf(tally, false), {
    lines: ['skipped: test/wire/a.test.ts › two: no gcc (or cc)', '1 passed, 0 failed, 1 skipped'],
    code: 0,
  });
  t.deepEqual(verdictOf(tally, true), {
    lines: [
      'failed: test/wire/a.test.ts › two: no gcc (or cc) (this run allows no skips)',
      '1 passed, 1 failed, 0 skipped',
    ],
    code: 1,
  });
});

test('a test that shares a process is reported under its own file', (t) => {
  const title = tagTitle('test/wire/deep/b.test.ts', 'two');
  const events = [selected(title), failed(title), { type: 'uncaught-exception', testFile }, end];
  t.deepEqual(tallyOf(events, bad).failures, [
    'test/wire/a.test.ts + test/wire/deep/b.test.ts: uncaught exception',
    'test/wire/deep/b.test.ts › two',
  ]);
  t.is(
    withOwnFiles(`  ✘ [fail]: wire › a › ${title}\n  ✔ wire › a › one\n`),
    '  ✘ [fail]: wire › deep › b › two\n  ✔ wire › a › one\n',
  );
});

test('an uncaught exception and a call of process.exit are failures', (t) => {
  const events = [selected('one'), passed('one'), { type: 'uncaught-exception', testFile }];
  t.is(tallyOf([...events, end], bad).failed, 1);
  t.is(tallyOf([...events, { type: 'process-exit', testFile }, end], bad).failed, 2);
});

test('the test files that took longest come first, with the processor time of their processes', (t) => {
  const [a, b] = ['a', 'b'].map((name) => join(projectRoot, 'test', `${name}.test.ts`));
  const events = [
    { type: 'declared-test', testFile: a, at: 1 },
    { type: 'declared-test', testFile: b, at: 2 },
    { type: 'worker-finished', testFile: a, at: 3, processorSeconds: 5 },
    { type: 'worker-finished', testFile: b, at: 9, processorSeconds: 0.5 },
    { type: 'end', at: 9 },
  ];
  const slowest = [
    { file: 'test/b.test.ts', seconds: 7, processorSeconds: 0.5 },
    { file: 'test/a.test.ts', seconds: 2, processorSeconds: 5 },
  ];
  t.deepEqual(slowestOf(events), slowest);
  t.deepEqual(slowestOf(events, 1), slowest.slice(0, 1));
});

test('a word selects the test files whose path holds it, and one that selects none is refused', (t) => {
  const folder = join(projectRoot, 'test');
  const { patterns, flags } = selectTests(folder, ['scripts/ava', '--match=x']);
  t.deepEqual(patterns, ['test/scripts/ava-tally.test.ts']);
  t.deepEqual(flags, ['--match=x']);
  t.deepEqual(selectTests(folder, ['test/**/w*.ts']).patterns, ['test/**/w*.ts']);
  t.throws(() => selectTests(folder, ['no-such-thing']), { message: /no test file has "no-such/ });
});
