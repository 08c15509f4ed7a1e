/**
 * A sample of 20,000 signs, grouped: the expected counts come from Python's `csv` module and nothing of
 * this program, and are the same for any number of tasks.
 */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { projectRoot, rainstorm } from '../helpers/processes.ts';
import { scaled } from '../helpers/soak.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { Place } from './helpers/place.ts';

const COUNT = `
import collections, csv, json, sys
counts = collections.Counter()
for line in open('signs.csv', newline='', encoding='utf-8'):
    if 'Street' in line:
        counts[next(csv.reader([line]))[8]] += 1
print(json.dumps(counts))
`;

function signs(t: ExecutionContext): string {
  const dir = tmpDir(t);
  const script = join(projectRoot, 'scripts', 'make-signs.mjs');
  const args = ['--lines', '20000', '--seed', '1', '--out', join(dir, 'signs.csv')];
  execFileSync(process.execPath, [script, ...args], { stdio: 'ignore' });
  return dir;
}

const count = { name: 'count', type: 'aggregate', run: 'count_by_key' };

/** The highest count of each key in the lines of a running count. */
function lastCounts(text: string): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const line of text.trimEnd().split('\n')) {
    const at = line.lastIndexOf(': ');
    const [key, count] = [line.slice(0, at), Number(line.slice(at + 2))];
    counts[key] = Math.max(counts[key] ?? 0, count);
  }
  return counts;
}

test.serial(
  'the positional form counts each category once, with any number of tasks',
  async (t) => {
    t.timeout(600_000);
    const dir = signs(t);
    const expected = JSON.parse(String(execFileSync('python3', ['-c', COUNT], { cwd: dir })));
    t.true(expected.Regulatory > 4000);
    for (const tasks of scaled(['3'], ['1', '3'])) {
      const stages = ['filter.py', 'Street', 'filter', 'count_by_column.py', '8', 'aggregate'];
      const ends = ['1', 'signs.csv', 'false', '0', '0', '0', `out${tasks}.txt`, 'true'];
      const words = ['--quiet', './rainstorm', '2', tasks, ...stages, ...ends];
      const { code, stderr } = await rainstorm(t, words, { cwd: dir });
      t.is(code, 0, stderr);
      t.deepEqual(lastCounts(readFileSync(join(dir, `out${tasks}.txt`), 'utf8')), expected);
    }
  },
);

test.serial('a job groups the records of a table by the name of a column', async (t) => {
  const place = new Place(t);
  place.write('in.csv', 'id,country\n1,DE\n2,"FR, west"\n3,DE\n4,\n');
  await place.done(
    t,
    place.job({
      sources: [{ file: 'in.csv', format: 'csv' }],
      stages: [{ ...count, keyBy: 'country', tasks: 3 }],
    }),
  );
  t.deepEqual(lastCounts(place.text()), { DE: 2, 'FR, west': 1, '': 1 });
});

/** Runs a job that groups by `keyBy`; gives its exit code and what it said last. */
async function grouped(t: ExecutionContext, source: string, keyBy: string) {
  const place = new Place(t);
  place.write('in.csv', 'id,country\n1,DE\n');
  place.write('in.json', '{"country":"DE"}\n{"country":"FR"}\n');
  const stage = `{ name: count, type: aggregate, run: count_by_key, keyBy: ${keyBy}, tasks: 2 }`;
  place.write(
    'job.yaml',
    `sources: [{ ${source} }]\nstages: [${stage}]\nsink: { file: out.txt }\n`,
  );
  const { code, stderr } = await place.run(['run', 'job.yaml', '--quiet']);
  return [code, oneLine(stderr).trimEnd().split('\n').at(-1)];
}

for (const [source, keyBy, code, says] of [
  [
    'file: in.csv, format: csv',
    'contry',
    2,
    "the columns of in.csv are id, country; did you mean 'country'?",
  ],
  [
    'file: in.csv',
    'country',
    2,
    'the lines of in.csv have no named fields (id,country); set `format: csv` on the source',
  ],
  [
    'file: in.csv',
    '7',
    1,
    'count groups by column 7, which all 2 of its inputs lack (for example id,country)',
  ],
  [
    'file: in.json',
    'contry',
    1,
    `count groups by 'contry', which all 2 of its inputs lack (for example {"country":"DE"})`,
  ],
] as const) {
  test.serial(`a job with { ${source} } does not group by ${keyBy}`, async (t) => {
    const [ended, said] = await grouped(t, source, keyBy);
    t.is(ended, code);
    t.true(String(said).includes(says), String(said));
  });
}

test.serial('a job is refused if no record has a column of project', async (t) => {
  const place = new Place(t);
  const pick = { name: 'pick', type: 'transform', run: 'project', args: ['2'] };
  const run = place.job({ sources: ['in'], stages: [pick], sink: { file: '-', format: 'value' } });
  place.write('in/1.txt', 'a,b\n'.repeat(1500));
  const refused = await place.run(run);
  t.like(refused, { code: 2, stdout: '' });
  t.regex(refused.stderr, /pick uses the field '2', but no record has it \(the first is a,b\)/);
  place.write('in/2.txt', `${'c,d\n'.repeat(1500)}e,f,late\n`);
  const { code, stdout } = await place.run(run);
  t.is(code, 0);
  t.regex(stdout, /^late$/m);
});

test.serial('columns of other text than commas need a declared format', async (t) => {
  const place = new Place(t);
  place.write('in.txt', 'a;1\nb;2\n');
  const pick = { name: 'pick', type: 'transform', run: 'project', args: ['0'] };
  const commas = { name: 'commas', type: 'transform', run: 'replace', args: [';', ','] };
  const sink = { file: '-', format: 'value' };
  for (const [format, stages, code, stdout] of [
    [undefined, [pick], 2, ''],
    ['csv', [pick], 0, 'a\nb\n'],
    ['lines', [pick], 0, 'a;1\nb;2\n'],
    [undefined, [commas, pick], 0, 'a\nb\n'],
  ] as const) {
    const job = place.job({ sources: [{ file: 'in.txt', format }], stages, sink });
    t.like(await place.run(job), { code, stdout });
  }
});
