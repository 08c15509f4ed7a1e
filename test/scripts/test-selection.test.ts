import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { hashOf } from '../../scripts/lib/test-build.mjs';
import { allTestFiles, selectTests } from '../../scripts/lib/test-files.mjs';
import { inStartOrder } from '../../scripts/lib/test-order.mjs';
import { tmpDir } from '../helpers/tmp-dir.ts';

const files = ['test/a.test.ts', 'test/b.smoke.ts', 'test/c.job.ts', 'test/jobs.service.ts'];

test('npm test without arguments selects lint, unit tests and smoke tests', (t) => {
  const selection = selectTests([], files);
  t.deepEqual(selection.files, ['test/a.test.ts', 'test/b.smoke.ts']);
  t.true(selection.runsLint);
});

test('the name of a tier selects files by suffix, and any other word selects them by path', (t) => {
  t.deepEqual(selectTests(['jobs'], files).files, ['test/c.job.ts']);
  t.deepEqual(selectTests(['./test/jobs', '--match=x', '--isolate'], files), {
    files: ['test/jobs.service.ts'],
    runsLint: false,
    isIsolated: true,
    avaFlags: ['--match=x'],
  });
  t.throws(() => selectTests(['nothing'], files), { message: /no test file has "nothing"/ });
});

test('the shards together run every test file and the linters exactly once', (t) => {
  const all = allTestFiles();
  for (const count of [1, 2, 3, 7]) {
    const shards = Array.from({ length: count }, (_, index) =>
      selectTests(['all', `--shard=${index + 1}/${count}`], all),
    );
    t.deepEqual(shards.flatMap((shard) => inStartOrder(shard.files)).sort(), all);
    t.is(shards.filter((shard) => shard.runsLint).length, 1);
  }
});

test('the steps of CI together select every test file once', (t) => {
  const script = readFileSync(join(import.meta.dirname, '../../.ci/run'), 'utf8');
  const steps = [...script.matchAll(/^ *step npm test -- (.*)"--shard=\$shard"/gm)];
  const selected = steps.flatMap(([, words]) => selectTests(words.match(/\S+/g) ?? []).files);
  t.deepEqual(selected.sort(), allTestFiles());
});

test('CI runs the commands of the README before it changes the environment', (t) => {
  const script = readFileSync(join(import.meta.dirname, '../../.ci/run'), 'utf8');
  const [unchanged] = script.split(/RAINSTORM_|\bPATH=|\bexport /);
  t.regex(unchanged, /^step npm start$/m);
  t.regex(unchanged, /^ *step npm test \|\|/m);
});

test('npm test refuses an invalid shard', (t) => {
  for (const shard of ['0/2', '3/2', '1/0', '2', 'a/b', '']) {
    t.throws(() => selectTests([`--shard=${shard}`], files), { message: /is not a shard/ });
  }
});

test('the hash of a test build changes with the content or name of an input', (t) => {
  const top = tmpDir(t);
  const hash = () => hashOf(top, ['src']);
  mkdirSync(join(top, 'src/deep/__pycache__'), { recursive: true });
  writeFileSync(join(top, 'src/deep/a.py'), '1');
  const first = hash();
  writeFileSync(join(top, 'src/deep/__pycache__/a.pyc'), '');
  t.is(hash(), first);
  writeFileSync(join(top, 'src/deep/a.py'), '2');
  const edited = hash();
  t.not(edited, first);
  renameSync(join(top, 'src/deep/a.py'), join(top, 'src/deep/b.py'));
  t.not(hash(), edited);
});

test('npm test refuses a shard without files', (t) => {
  t.throws(() => selectTests(['jobs', '--shard=2/2'], files), { message: /nothing to run/ });
});

test('npm test refuses an option that is unknown or lacks its value', (t) => {
  for (const option of ['--mtach=x', '--shards=1/2', '--match']) {
    t.throws(() => selectTests([option], files), { message: /The options are/ });
  }
});

test('the value of an option is not taken for a path', (t) => {
  const selection = selectTests(['unit', '--match', 'jobs', '-c', '1', '--serial'], files);
  t.deepEqual(selection.files, ['test/a.test.ts']);
  t.deepEqual(selection.avaFlags, ['--match=jobs', '--concurrency=1', '--serial']);
});
