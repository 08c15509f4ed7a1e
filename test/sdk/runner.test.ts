/** Every Python test runs once, and the runners of modules and SQL cases notice failures. */
import { globSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { parseCases } from './cases/case-file.ts';
import { mismatchOf } from './cases/mismatch.ts';
import { JOB_MODULES } from './job-modules.ts';
import { allModules, unitModules } from './python-modules.ts';
import { PythonWorkers } from './python-workers.ts';

const workers = new PythonWorkers();
const find = (pattern: string) => globSync(pattern, { cwd: import.meta.dirname });
const read = (name: string) => readFileSync(join(import.meta.dirname, name), 'utf8');

test('each module belongs to exactly one test file', (t) => {
  const groups = Object.entries(JOB_MODULES);
  const inJobsTier = find('*.job.ts')
    .map(read)
    .flatMap((text) => groups.filter(([name]) => text.includes(`testModules(JOB_MODULES.${name})`)))
    .flatMap(([, modules]) => modules);
  t.true(unitModules().length > 0);
  t.deepEqual([...unitModules(), ...inJobsTier].sort(), allModules());
});

test('some test file runs each Python file with tests that is not named test_*.py', (t) => {
  const modules = allModules();
  const others = find('**/*.py').filter(
    (name) => !modules.includes(name) && /^ +def test_/m.test(read(name)),
  );
  const callers = find('../**/*.{job,service,system,release}.ts').map(read).join('\n');
  const neverRun = others.filter((name) => !callers.includes(basename(name)));
  t.true(others.length > 0);
  t.deepEqual(neverRun, []);
});

function runClass(t: ExecutionContext, body: string) {
  const path = join(tmpDir(t), 'test_example.py');
  writeFileSync(path, `import os, unittest\nclass Example(unittest.TestCase):\n  ${body}\n`);
  return workers.runModule(path);
}

for (const [problem, body, message] of [
  ['a failing test', 'def test_it(self): self.fail("wrong")', /AssertionError: wrong/],
  ['a skipped test', 'def test_it(self): self.skipTest("later")', /skips a test/],
  ['a warning', 'def test_it(self): import warnings; warnings.warn("old")', /UserWarning: old/],
  ['no tests', 'pass', /has no tests/],
  ['a failing import', 'import nowhere', /ModuleNotFoundError/],
] as const) {
  test(`a module with ${problem} fails`, async (t) => {
    const { code, output } = await runClass(t, body);
    t.is(code, 1);
    t.regex(output, message);
  });
}

test('a module does not see what an earlier one has changed', async (t) => {
  const body = 'def test_it(self): self.assertFalse(hasattr(os, "mark")); os.mark = 1';
  t.like(await runClass(t, body), { code: 0 });
  t.like(await runClass(t, body), { code: 0 });
});

const SUM = '# sum\nquery SELECT sum(n) AS r FROM t\nsample {"n": 9007199254740992} | {"n": 1}';
const TOTAL = '{"r": 9007199254740993}';

for (const [subject, input, right, wrong] of [
  [
    'rows',
    SUM,
    TOTAL,
    [
      '{"r": 9007199254740992}',
      '{"r": "9007199254740993"}',
      TOTAL.replace('r', 's'),
      `${TOTAL}\n${TOTAL}`,
      `${TOTAL}\nrejected 1`,
      'error .',
      '',
    ],
  ],
  ['error', SUM.replace('sum(n)', 'typo'), 'error "typo" not found', ['error other', TOTAL, '']],
] as const) {
  test(`an SQL case fails if it expects anything but its ${subject}`, async (t) => {
    const caseWith = (expected: string) => parseCases(`${input}\n----\n${expected}`)[0];
    const outcome = await workers.runQuery(caseWith(right).runs[0]);
    t.is(mismatchOf(outcome, caseWith(right).expected), null);
    for (const text of wrong) t.not(mismatchOf(outcome, caseWith(text).expected), null, text);
  });
}

test('an SQL case runs with each query, source and end of the sample', (t) => {
  const text =
    '# all\nquery A\nquery B\n  C\nsource pipe bounded\nsample 1\nanywhere 2\nrestart\n----';
  const [{ runs }] = parseCases(text);
  const restart = { kind: 'restart' };
  const batch = { kind: 'batch', rows: ['2'] };
  t.is(runs.length, 8);
  t.like(runs[0], {
    query: 'A',
    tables: [{ source: 'pipe', sample: ['1'] }],
    steps: [batch, restart],
  });
  t.like(runs[7], {
    query: 'B C',
    tables: [{ source: 'bounded', sample: ['1', '2'] }],
    steps: [restart],
  });
});

test('a malformed SQL case is refused', (t) => {
  for (const [text, message] of [
    [SUM, /one line of ----/],
    ['query A\n----', /a name/],
    ['# empty\n----', /no query/],
    [`${SUM}\nbacth {}\n----`, /unknown directive/],
    [`${SUM}\nsource tape\n----`, /unknown source/],
    [`${SUM}\n----\nerror .\n${TOTAL}`, /JSON/],
  ] as const) {
    t.throws(() => parseCases(text), { message });
  }
});
