/**
 * A bug in any adapter for an old format fails a test that `npm test` runs. Each bug is planted in a
 * copy of the project, in which that test passes without it.
 */
import { execFile } from 'node:child_process';
import { cpSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { SERIES } from '../../scripts/lib/test-series.mjs';
import { projectRoot } from '../helpers/processes.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';

const ENGINE = 'src/old-formats';
const PACKAGE = 'operators/rainstorm/old_formats';
/** These have no logic. */
const INDEXES = [`${ENGINE}/index.ts`, `${PACKAGE}/__init__.py`];

interface Guard {
  readonly file: string;
  /** a part of the title of one test */
  readonly title: string;
  /** by adapter, a text and its replacement */
  readonly bugs: Readonly<Record<string, readonly [string, string]>>;
}

const GUARDS: readonly Guard[] = [
  {
    file: 'test/old-formats/csv.test.ts',
    title: 'a table of CSV rows',
    bugs: { [`${ENGINE}/csv-table.ts`]: ["text.toString('latin1')", 'text.toString()'] },
  },
  {
    file: 'test/old-formats/csv.test.ts',
    title: 'the stored decision',
    bugs: { [`${ENGINE}/headers.ts`]: ['stored.sources[i]', 'stored.sources[0]'] },
  },
  {
    file: 'test/old-formats/job-causes.test.ts',
    title: 'each sentence that a release stored',
    bugs: { [`${ENGINE}/job-causes.ts`]: ['Number(task[2])', '0'] },
  },
  {
    file: 'test/old-formats/times.test.ts',
    title: 'a dead letter shows the record',
    bugs: { [`${ENGINE}/times.ts`]: ['key: textOf(key)', 'key'] },
  },
  {
    file: 'test/e2e/format-2.job.ts',
    title: 'job sliding of',
    bugs: { [`${ENGINE}/replay-source.ts`]: ['records === 0', 'records >= 0'] },
  },
  {
    file: 'test/e2e/format-2.job.ts',
    title: 'job sliding-tasks of',
    bugs: {
      [`${PACKAGE}/format2/__init__.py`]: ['else aggregates,', 'else [],'],
      [`${PACKAGE}/format2/lines.py`]: [
        'keys, events, newest, records',
        'keys, newest, events, records',
      ],
      [`${PACKAGE}/format2/state.py`]: ['states.get(start, {})', '{}'],
    },
  },
  {
    file: 'test/e2e/format-3.job.ts',
    title: 'job dead-letters of',
    bugs: {
      [`${ENGINE}/escaped-lines.ts`]: ['each.payload,', 'each.payload.subarray(0, 0),'],
      [`${PACKAGE}/escaped_lines.py`]: ['else keys, events', 'else [0] * len(values), events'],
    },
  },
  {
    file: 'test/e2e/format-4.job.ts',
    title: 'job forwarded of',
    bugs: { [`${PACKAGE}/forwarded_blocks.py`]: ['pick(values)]', 'pick(values[::-1])]'] },
  },
];

test('every adapter has a planted bug, whose test is not in the series', (t) => {
  const adapters = [ENGINE, PACKAGE].flatMap((folder) =>
    readdirSync(join(projectRoot, folder), { recursive: true, encoding: 'utf8' })
      .map((name) => `${folder}/${name}`)
      .filter((path) => /\.(?:ts|py)$/.test(path) && !INDEXES.includes(path)),
  );
  t.deepEqual(GUARDS.flatMap(({ bugs }) => Object.keys(bugs)).sort(), adapters.sort());
  for (const { file } of GUARDS) t.false(SERIES.includes(file), file);
});

for (const guard of GUARDS) {
  const adapters = Object.keys(guard.bugs).map((path) => basename(path));
  test.serial(`${guard.file} detects a bug in ${adapters.join(', ')}`, async (t) => {
    t.timeout(600_000);
    const copy = copyProject(t);
    t.regex(await runTest(copy, guard), /^\s*1 test passed/m);
    for (const [adapter, [text, replacement]] of Object.entries(guard.bugs)) {
      const path = join(copy, adapter);
      const original = readFileSync(path, 'utf8');
      t.is(original.split(text).length, 2, `${adapter} has this once: ${text}`);
      writeFileSync(path, original.replace(text, replacement));
      t.regex(await runTest(copy, guard), /^\s*1 test failed/m, adapter);
      writeFileSync(path, original);
    }
  });
}

function copyProject(t: ExecutionContext): string {
  const copy = tmpDir(t);
  const filter = (path: string): boolean => basename(path) !== '__pycache__';
  for (const name of ['package.json', 'operators', 'scripts', 'src', 'test']) {
    cpSync(join(projectRoot, name), join(copy, name), { recursive: true, filter });
  }
  symlinkSync(join(projectRoot, 'node_modules'), join(copy, 'node_modules'));
  return copy;
}

/** What ava prints. The copy runs from its sources, not from what `npm test` has built. */
function runTest(cwd: string, { file, title }: Guard): Promise<string> {
  const env = Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !/^RAINSTORM_(?:TEST_|BIN)/.test(name)),
  );
  const ava = [
    join(projectRoot, 'node_modules/.bin/ava'),
    file,
    `--match=*${title}*`,
    '--no-color',
  ];
  return new Promise((resolve) => {
    execFile(process.execPath, ava, { cwd, env }, (_, stdout, stderr) => resolve(stdout + stderr));
  });
}
