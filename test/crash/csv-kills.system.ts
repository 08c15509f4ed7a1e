/** A CSV file that gains columns has every row once, wherever the process is killed. */
import { appendFileSync, existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { command } from '../cli/helpers.ts';
import { until } from '../helpers/poll.ts';
import { startRainstorm } from '../helpers/processes.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';

const SCRIPT = `import rainstorm
rows = rainstorm.csv(header=True)
@rows.transform
def shape(row): return {'id': row.id, 'note': 'a\\nb', **({row.extra: 'x'} if row.extra else {})}
rows.run()
`;
const EARLIER = 'id,note\n"old\nrow",\nlast,no line ending';
const HEADER = 'id,note,late\n';
const WIDENED = `${HEADER}"old\nrow",,\nlast,no line ending,\n`;
const ids = Array.from({ length: 2000 }, (_, i) => i);
const ROWS = `${ids.map((i) => `${i},"a\nb",\n`).join('')}z,"a\nb",x\n`;

/** Starts a followed job, and gives it a new field once its file has rows; that run is killed. */
async function killedWhileWidening(t: ExecutionContext, failpoint: string, earlier: string | null) {
  const cwd = tmpDir(t);
  const path = (name: string): string => join(cwd, name);
  const output = (): string =>
    existsSync(path('out.csv')) ? readFileSync(path('out.csv'), 'utf8') : '';
  writeFileSync(path('shape.py'), SCRIPT);
  writeFileSync(path('in.csv'), `id,extra\n${ids.map((i) => `${i},\n`).join('')}`);
  if (earlier !== null) writeFileSync(path('out.csv'), earlier);
  const job = `sources: [{ file: in.csv, follow: true }]
stages: [{ name: shape, type: transform, run: shape.py }]
sink: { file: out.csv, format: csv, again: append }
`;
  writeFileSync(path('job.yaml'), job);
  const run = ['run', 'job.yaml', '--quiet'];
  const first = startRainstorm(t, run, { cwd, env: { RAINSTORM_FAILPOINT: `${failpoint}:1` } });
  await until(() => output().endsWith('1999,"a\nb"\n'), { what: 'the first rows' });
  appendFileSync(path('in.csv'), 'z,late\n');
  t.is((await first.ended).signal, 'SIGKILL');
  const finish = async (...flags: string[]): Promise<string> => {
    const resumed = startRainstorm(t, [...run, ...flags], { cwd });
    await resumed.untilStderr(/job job /);
    // The killed run may have written the last row, so the file does not show how far this run is.
    const hasReadAll = async (): Promise<boolean> => {
      const { stdout } = await command(cwd, ['tasks', 'job', '--json']);
      return JSON.parse(stdout)[0]?.counts.in === ids.length + 1;
    };
    await until(hasReadAll, { what: 'the last record' });
    await until(() => output().endsWith('z,"a\nb",x\n'), { what: 'the last row' });
    t.is((await command(cwd, ['stop', 'job'])).code, 0);
    t.is((await resumed.ended).code, 0);
    t.regex((await command(cwd, ['verify', 'job'])).stdout, /PROVED/);
    t.deepEqual(readdirSync(cwd).sort(), [
      '.rainstorm',
      'in.csv',
      'job.yaml',
      'out.csv',
      'shape.py',
    ]);
    return output();
  };
  return { output, finish };
}

test.serial('a kill in the middle of a rewrite is repaired', async (t) => {
  const { output, finish } = await killedWhileWidening(t, 'export.rewriting', null);
  t.is(output(), HEADER);
  t.is(await finish(), HEADER + ROWS);
});

test.serial('earlier rows survive a kill before they are widened', async (t) => {
  const { output, finish } = await killedWhileWidening(t, 'export.before-widen', EARLIER);
  t.true(output().startsWith(`${EARLIER}\n0,`));
  t.is(await finish(), WIDENED + ROWS);
});

for (const flags of [[], ['--restart']]) {
  test.serial(`earlier rows survive a kill after they are widened ${flags}`, async (t) => {
    const { output, finish } = await killedWhileWidening(t, 'export.rewriting', EARLIER);
    t.true(output().startsWith(WIDENED));
    const resumed = await finish(...flags);
    t.is(resumed, WIDENED + ROWS);
  });
}
