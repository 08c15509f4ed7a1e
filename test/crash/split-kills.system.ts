/** Python jobs in event time over many files and over followed logs, whose engine is killed. */
import { appendFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import test, { type ExecutionContext } from 'ava';
import { until } from '../helpers/poll.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { KilledRun } from './kills.ts';
import { patchedProgram } from './patched-program.ts';

const FILES = 200;
const LINES = 40;
const START = 1_700_000_000;

async function prepare(
  t: ExecutionContext,
  source: string,
  steps: string,
  maxDeadLetters = 0,
): Promise<KilledRun> {
  const dir = tmpDir(t);
  mkdirSync(join(dir, 'in'));
  writeFileSync(join(dir, 's.py'), `import rainstorm\ns = rainstorm.jsonl()\n${steps}\ns.run()\n`);
  writeFileSync(
    join(dir, 'job.yaml'),
    `name: splits
sources: [{ ${source} }]
stages: [{ name: s, type: aggregate, run: s.py }]
sink: { file: out.txt, format: value }
maxDeadLetters: ${maxDeadLetters}
`,
  );
  const job = { title: 'splits', dir, oracle: [], sources: [], destination: join(dir, 'out.txt') };
  return new KilledRun(t, await patchedProgram('small rounds'), job);
}

function results({ job }: KilledRun): Record<string, unknown>[] {
  if (!existsSync(job.destination)) return [];
  const lines = readFileSync(job.destination, 'utf8').split('\n').slice(0, -1);
  return lines.map((line) => JSON.parse(line));
}

test(`${FILES} overlapping files come out in time order through kills`, async (t) => {
  const steps = `s.timed('at', late='0s')
@s.transform
def place(r):
    if (r['file'], r['line']) == (7, 33):
        raise ValueError('bad record')
    return {'file': r['file'], 'line': r['line']}`;
  const run = await prepare(t, 'file: in', steps, 1);
  const expected: { at: number; file: number; line: number }[] = [];
  for (let file = 0; file < FILES; file++) {
    // later names begin earlier, and no two records have the same time
    const records = Array.from({ length: LINES }, (_, line) => {
      return { at: START + (line - (file >> 4)) * FILES + file, file, line };
    });
    const text = records.map((each) => `${JSON.stringify(each).padEnd(300)}\n`).join('');
    const path = join(run.job.dir, `in/${file}.jsonl`);
    if (file % 5 === 0) writeFileSync(`${path}.gz`, gzipSync(text));
    else writeFileSync(path, text);
    expected.push(...records.filter(({ line }) => file !== 7 || line !== 33));
  }
  await run.diesAt('source.logged-not-sent', 250);
  await run.diesAt('task.before-log', 150);
  await run.finishes();
  t.deepEqual(
    results(run),
    expected.toSorted((a, b) => a.at - b.at).map(({ file, line }) => ({ file, line })),
  );
  const { stdout: letters } = await run.command(['dlq', 'show', 'splits']);
  t.deepEqual([...new Set(letters.match(/in\/\S+:\d+/g))], ['in/7.jsonl:33']);
  t.regex(await run.isVerified(), /\nPROVED: /);
});

test('idle closes the windows of quiet logs, before and after a kill', async (t) => {
  const steps = `@s.aggregate(key='log', time='at', every='1s', late='0s', idle='1s')
def hits(r, n=0):
    return n + 1`;
  const run = await prepare(t, 'file: in, follow: true', steps);
  const append = (log: string, at: number): void =>
    appendFileSync(join(run.job.dir, `in/${log}.log`), `${JSON.stringify({ log, at })}\n`);
  const counts = (): string[] => results(run).map(({ log, hits }) => `${log} ${hits}`);
  for (const log of ['a', 'a', 'b']) append(log, START);
  const first = run.start();
  await until(() => counts().length >= 2, { what: 'the first windows' });
  await first.kill('SIGKILL');
  // the watermark has followed the clock, and a restart does not take it back
  append('a', START + 1);
  append('a', Math.ceil(Date.now() / 1000) + 1);
  const second = run.start();
  await until(() => counts().length >= 3, { what: 'the window after the kill' });
  t.is((await run.command(['stop', 'splits'])).code, 0);
  t.is((await second.ended).code, 0, second.stderr());
  t.deepEqual(counts(), ['a 2', 'b 1', 'a 1']);
  t.regex(await run.isVerified(), /\nPROVED: /);
});
