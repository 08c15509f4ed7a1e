import { join } from 'node:path';
import test from 'ava';
import { tallyOf, verdictOf } from '../../scripts/lib/ava-tally.mjs';
import { tagTitle, withOwnFiles } from '../../scripts/lib/grouped-titles.mjs';
import { costsOf } from '../../scripts/lib/test-costs.mjs';
import { groupsOf } from '../../scripts/lib/test-groups.mjs';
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
  t.like(tally, { failed: 1, summary: 'wire 2' });
  t.deepEqual(tally.failures, ['test/wire/a.test.ts › two']);
});

test('a failure has the end of its message', (t) => {
  const message = `${'progress\n'.repeat(100)}the cause\n`;
  const { failures } = tallyOf([selected('one'), { ...failed('one'), message }, end], bad);
  t.regex(failures[0], /^test\/wire\/a\.test\.ts › one: .{490,500}$/);
  t.true(failures[0].endsWith('progress the cause'));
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

test('the costs list the wall time, processor time and process starts of each file', (t) => {
  const [a, b] = ['a', 'b'].map((name) => join(projectRoot, 'test', `${name}.test.ts`));
  const events = [
    { type: 'declared-test', testFile: a, at: 1 },
    { type: 'declared-test', testFile: b, at: 2 },
    { type: 'process-starts', testFile: a, starts: 3 },
    { type: 'worker-finished', testFile: a, at: 3, processorSeconds: 5 },
    { type: 'worker-finished', testFile: b, at: 9, processorSeconds: 0.5 },
    { type: 'end', at: 9 },
  ];
  t.deepEqual(costsOf(events), [
    { file: 'test/a.test.ts', seconds: 2, processorSeconds: 5, starts: 3 },
    { file: 'test/b.test.ts', seconds: 7, processorSeconds: 0.5, starts: 0 },
  ]);
});

test('a test that is declared but not selected is a skip, unless the run is filtered', (t) => {
  const declared = ['one', 'two'].map((title) => ({ type: 'declared-test', testFile, title }));
  const events = [...declared, selected('one'), passed('one'), end];
  t.like(tallyOf(events, fine, ['test/wire/a.test.ts']).skips, [
    { name: 'test/wire/a.test.ts › two' },
  ]);
  t.deepEqual(tallyOf(events, fine).skips, []);
});

test('an expected failure is a skip', (t) => {
  const tally = tallyOf([selected('one'), { ...passed('one'), knownFailing: true }, end], fine);
  t.like(tally, { passed: 0, failed: 0, skips: [{ name: 'test/wire/a.test.ts › one' }] });
});
