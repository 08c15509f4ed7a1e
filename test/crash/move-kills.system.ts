/**
 * An aggregate of the Python package that gets more tasks while tuples flow, and whose program is killed at each step of
 * the way that its states take: running totals are those of a plain count.
 */
import { appendFileSync, existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { linesOf } from '../e2e/helpers/place.ts';
import { until } from '../helpers/poll.ts';
import { type Ended, type Running, startProcess } from '../helpers/processes.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { Workshop } from './program.ts';

const KEYS = 40;
const PART = 200;

const script = `import rainstorm
rows = rainstorm.csv()

@rows.filter
def known(row):
    return row.city != 'nowhere'

@rows.aggregate(key='city', emit='each')
def seen(row, n=0):
    return n + 1

rows.run()
`;

const job = {
  name: 'moves',
  sources: [{ file: 'in.csv', format: 'csv', follow: true }],
  stages: [{ name: 'seen', type: 'aggregate', run: 'seen.py', tasksMax: 3 }],
  sink: { file: 'out.txt', format: 'value' },
};

const workshop = new Workshop();
const asIs = workshop.build();
test.after.always(() => workshop.close());

test('running totals are exact while their keys move, whenever the program is killed', async (t) => {
  t.timeout(600_000);
  const { command, env } = await asIs;
  const cwd = tmpDir(t);
  writeFileSync(join(cwd, 'seen.py'), script);
  writeFileSync(join(cwd, 'job.json'), JSON.stringify(job));
  writeFileSync(join(cwd, 'in.csv'), 'city,number\n');
  let rows = 0;
  const add = (): void => {
    const part = Array.from({ length: PART }, (_, i) => `c${(rows + i) % KEYS},${rows + i}\n`);
    appendFileSync(join(cwd, 'in.csv'), part.join(''));
    rows += PART;
  };
  const armed = join(cwd, 'failpoint');
  const start = (words: readonly string[]): Running =>
    startProcess(t, [...command, ...words], {
      ...{ cwd, env: { ...env, RAINSTORM_FAILPOINT: `@${armed}` } },
    });
  const output = (): string[] => linesOf(readFileSync(join(cwd, 'out.txt'), 'utf8'));
  const untilAll = (): Promise<unknown> =>
    until(() => output().length === rows, { what: `a result for each of ${rows} rows` });
  const scale = (tasks: number): Promise<Ended> =>
    start(['scale', 'moves', 'seen', String(tasks)]).ended;
  const run = async (): Promise<Running> => {
    const running = start(['run', 'job.json']);
    await running.untilStderr(/moves: running/);
    add();
    await untilAll();
    return running;
  };

  for (const [failpoint, tasks] of Object.entries({ given: 3, gone: 1, taken: 2 })) {
    const running = await run();
    writeFileSync(`${armed}.new`, `task.states-${failpoint}:1 ${running.pid}`);
    renameSync(`${armed}.new`, armed);
    await scale(tasks); // it may have lost whom it had asked
    add(); // states are taken in when a tuple needs them
    await running.ended;
    t.true(existsSync(`${armed}.${running.pid}`), `it has died at ${failpoint}`);
  }
  const last = await run();
  const { code: scaled, stderr: said } = await scale(3);
  t.is(scaled, 0, said);
  add();
  await untilAll();
  t.is((await start(['stop', 'moves']).ended).code, 0);
  const { code, stderr } = await last.ended;
  t.is(code, 0, stderr);

  const counts = new Map<string, number>();
  for (const line of output()) {
    const { city, seen } = JSON.parse(line) as { city: string; seen: number };
    t.is(seen, (counts.get(city) ?? 0) + 1, line);
    counts.set(city, seen);
  }
  t.is(counts.size, KEYS);
  const verdict = await start(['verify', 'moves']).ended;
  t.regex(verdict.stdout, /PROVED/, verdict.stdout);
});
