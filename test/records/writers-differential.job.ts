/**
 * The engine and plain Python write the same bytes for generated results (`written_results.py`).
 * A longer run: `RAINSTORM_FUZZ_CASES=2000 RAINSTORM_FUZZ_SEED=2 npm test -- writers-differential`.
 */
import { execFile } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test, { type ExecutionContext } from 'ava';
import { Place } from '../e2e/helpers/place.ts';

const CASES = Number(process.env.RAINSTORM_FUZZ_CASES ?? 40);
const SEED = process.env.RAINSTORM_FUZZ_SEED ?? '1';

function runPlainly(place: Place, options: readonly string[] = []): Promise<{ stderr: string }> {
  const env = { ...process.env, PYTHONPATH: join(import.meta.dirname, '../../operators') };
  return promisify(execFile)('python3', ['-B', 'job.py', ...options], { cwd: place.dir, env });
}

/** Runs `job.py` both ways, and returns the lines of each file in `out`, as Latin-1. */
async function compare(
  t: ExecutionContext,
  place: Place,
  options: readonly string[] = [],
): Promise<Record<string, string[]>> {
  const read = (folder: string): Record<string, string[]> =>
    Object.fromEntries(
      readdirSync(place.path(folder)).map((name) => {
        return [name, place.bytes(join(folder, name)).toString('latin1').split('\n')];
      }),
    );
  await runPlainly(place, options);
  renameSync(place.path('out'), place.path('plain'));
  mkdirSync(place.path('out'));
  await place.done(t, ['run', 'job.py', ...options]);
  const [byPython, byEngine] = [read('plain'), read('out')];
  t.deepEqual(Object.keys(byPython), Object.keys(byEngine));
  for (const [name, lines] of Object.entries(byEngine)) {
    const at = lines.findIndex((line, i) => line !== byPython[name][i]);
    t.is(byPython[name][at], lines[at], `line ${at + 1} of ${name}`);
    t.is(byPython[name].length, lines.length, name);
  }
  return byEngine;
}

test.serial('the writers agree on generated results', async (t) => {
  const place = new Place(t);
  place.write('job.py', readFileSync(join(import.meta.dirname, 'written_results.py')));
  place.write('seeds.txt', Array.from({ length: CASES }, (_, i) => `${SEED}-${i}\n`).join(''));
  place.write('tables/day=1/a.csv', 'id,name,size\n1,Ada,1\n');
  place.write('tables/day=1/b.csv', 'id,unused,size\n');
  place.write('tables/day=2/c.csv', 'city,size,id\nUlm,2,2\n"a\rb",3,3,extra\n');
  // Some results lack the key of their sink.
  const files = await compare(t, place, ['--max-dead-letters', `${100 * CASES}`]);
  t.true(files['records.jsonl'].length > 20 * CASES);
  t.true(files['changes-by-id.jsonl'].length > 50);
  t.deepEqual(files['no-counts.csv'], ['id,rows', '']);
});

test.serial('the writers agree on the results of queries', async (t) => {
  const place = new Place(t);
  place.write('in.csv', 'id,price,note\n1,1.10,"a\rb"\n2,1e22,\n2,7,"x,""y"""\n');
  place.write(
    'job.py',
    `import rainstorm
rows = rainstorm.csv('in.csv')
totals = 'SELECT sum(price) AS total, list(note ORDER BY note) AS notes, id FROM rows GROUP BY id'
rainstorm.sql(totals, rows=rows.branch()).to('out/totals.csv', keep='last').to('out/by-total.jsonl', keep='last', key='total')
rainstorm.sql('SELECT note, id FROM rows WHERE id < 0', rows=rows.branch()).to('out/none.csv')
rainstorm.run()
`,
  );
  t.deepEqual((await compare(t, place))['none.csv'], ['note,id', '']);
});

test.serial('both keep the groups NULL and "null" of a query apart', async (t) => {
  const place = new Place(t);
  const rows = ['"null"', 'null'].flatMap((a) =>
    ['"null"', 'null'].map((b) => `{"a":${a},"b":${b}}\n`),
  );
  place.write('in.jsonl', [...rows].reverse().join(''));
  const job = `rainstorm.sql("SELECT a, b FROM 'in.jsonl' GROUP BY ALL").to('out/groups.jsonl', keep='last')`;
  place.write('job.py', `import rainstorm\n${job}\nrainstorm.run()\n`);
  t.is((await compare(t, place))['groups.jsonl'].join('\n'), rows.join(''));
});

test.serial('plain Python keeps the earlier files if a result is no CSV row', async (t) => {
  const place = new Place(t);
  const earlier = ['out.jsonl', 'out.csv'];
  for (const name of earlier) place.write(name, 'earlier\n');
  place.write('in.txt', '{"id": 1}\ntext\n');
  const job = "rainstorm.lines('in.txt').to('out.jsonl').to('out.csv', columns=['id'])";
  place.write('job.py', `import rainstorm\n${job}\nrainstorm.run()\n`);
  await t.throwsAsync(runPlainly(place, ['--overwrite']), {
    message: /a CSV row needs a dictionary/,
  });
  for (const name of earlier) t.is(place.text(name), 'earlier\n');
  t.deepEqual(place.files(), ['in.txt', 'job.py', 'out.csv', 'out.jsonl']);
});
