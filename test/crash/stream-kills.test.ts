/**
 * Streams of the Python package whose program is killed again and again, and which have a record that kills its
 * own process: totals are exact, since the state is rebuilt from the source, or was told to the engine.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { range } from '../e2e/helpers/place.ts';
import { type Ended, startProcess } from '../helpers/processes.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { type Patch, type Program, Workshop } from './program.ts';

const RECORDS = 12_000;
const DEADLY = 3000;
const KEYS = 7;

const script = `import os, rainstorm
lines = rainstorm.lines()

@lines.aggregate(key=lambda line: int(line.split()[0]) % ${KEYS}, emit='each')
def total(line, seen=0):
    if line.startswith('${DEADLY} '): os._exit(3)
    return seen + int(line.split()[0])

lines.run()
`;

const text = range(0, RECORDS)
  .map((i) => `${i === 500 ? 'no number' : i} ${'x'.repeat(250)}\n`)
  .join('');

function expected(): string {
  const totals = new Map<number, number>();
  const results: string[] = [];
  for (let i = 0; i < RECORDS; i++) {
    if (i === 500 || i === DEADLY) continue;
    const total = (totals.get(i % KEYS) ?? 0) + i;
    totals.set(i % KEYS, total);
    results.push(`{"key": ${i % KEYS}, "total": ${total}}\n`);
  }
  return results.join('');
}

const patch = (from: string, to: string): readonly Patch[] => [
  { file: 'worker/state/replay-source.ts', from, to },
];
/** The input is more than one batch, so that a program can be killed between two. */
const smallBlocks: Patch = {
  file: 'kernels/split-text.ts',
  from: 'TEXT_BYTES = 2 * 1024 * 1024;',
  to: 'TEXT_BYTES = 16 * 1024;',
};
/** Many batches, few at a time, and a snapshot as soon as the last one is done. */
const smallBatches: readonly Patch[] = [
  {
    file: 'worker/state/state-snapshots.ts',
    from: 'const COST_MIN = 8 * 1024 * 1024;',
    to: 'const COST_MIN = 1;',
  },
  {
    file: 'worker/tasks/pipeline.ts',
    from: 'PIPELINE_BYTES = 6 * 1024 * 1024;',
    to: 'PIPELINE_BYTES = 64 * 1024;',
  },
  smallBlocks,
];
const workshop = new Workshop();
const programs = workshop.buildAll({
  'small blocks': [smallBlocks],
  'records that were given up are left out': patch(
    'const dead = await deadRecords(context);',
    'const dead: number[] = [];',
  ),
  'no record counts that was not taken': patch(
    'const records = await taken();',
    'const records = (await taken()) + 100;',
  ),
  'snapshots all the time': smallBatches,
  'what follows a snapshot is put on top of it': [
    ...smallBatches,
    // all of a record: it may hold several batches, of which the last one says all that the others do
    {
      file: 'worker/state/state-snapshots.ts',
      from: '.changes ?? []',
      to: '.changes?.slice(Infinity) ?? []',
    },
  ],
});
test.after.always(() => workshop.close());

interface Stream {
  run(failpoint?: string, sources?: readonly string[]): Promise<Ended>;
  output(): string;
}

function streamOf(t: ExecutionContext, { command, env }: Program): Stream {
  const cwd = tmpDir(t);
  writeFileSync(join(cwd, 'stream.py'), script);
  writeFileSync(join(cwd, 'in.txt'), text);
  const halves = text.indexOf(`${RECORDS / 2} `);
  writeFileSync(join(cwd, 'first.txt'), text.slice(0, halves));
  writeFileSync(join(cwd, 'second.txt'), text.slice(halves));
  const started = [...command, 'run', 'stream.py'];
  return {
    run: (failpoint = '', sources = ['in.txt']) =>
      startProcess(t, [...started, ...sources, '--to', 'out.txt', '--quiet'], {
        cwd,
        env: { ...env, RAINSTORM_FAILPOINT: failpoint },
      }).ended,
    output: () => readFileSync(join(cwd, 'out.txt'), 'utf8'),
  };
}

test('running totals are exact, whenever the program is killed', async (t) => {
  t.timeout(600_000);
  const stream = streamOf(t, (await programs)['small blocks']);
  for (const failpoint of [
    'task.before-log:2',
    'task.logged-not-acked:1',
    'letters.written-not-acked:1',
    'task.acked-not-sent:1',
    'task.last-answered:1',
    'task.last-committed:1',
  ]) {
    const killed = await stream.run(failpoint);
    t.is(killed.signal, 'SIGKILL', `${failpoint}: ${killed.stderr}`);
  }
  const ended = await stream.run();
  t.is(ended.code, 0, ended.stderr);
  t.true(stream.output() === expected(), 'other results');
});

for (const guard of [
  'records that were given up are left out',
  'no record counts that was not taken',
] as const) {
  test(`a replay without its guard is noticed: ${guard}`, async (t) => {
    t.timeout(600_000);
    const stream = streamOf(t, (await programs)[guard]);
    // the second letter is that of the record which kills its process; some guards are missed before it
    await stream.run('letters.written-not-acked:2');
    const ended = await stream.run();
    t.false(ended.code === 0 && stream.output() === expected());
  });
}

/** The last total of each key, whichever source was read first. */
function lastTotals(output: string): string[] {
  const last = new Map<string, string>();
  for (const line of output.split('\n').slice(0, -1)) last.set(line.split(',')[0], line);
  return [...last.values()].sort();
}

const halves = ['first.txt', 'second.txt'];

test('totals of two sources are exact, whose state the engine keeps', async (t) => {
  t.timeout(600_000);
  const stream = streamOf(t, (await programs)['snapshots all the time']);
  for (const failpoint of [
    'task.before-log:2',
    'task.snapshot-part:1',
    'task.snapshot-logged:1',
    'task.last-answered:1',
  ]) {
    const killed = await stream.run(failpoint, halves);
    t.is(killed.signal, 'SIGKILL', `${failpoint}: ${killed.stderr}`);
  }
  const ended = await stream.run('', halves);
  t.is(ended.code, 0, ended.stderr);
  t.deepEqual(lastTotals(stream.output()), lastTotals(expected()));
});

test('a state without its guard is noticed: what follows a snapshot is put on top of it', async (t) => {
  t.timeout(600_000);
  const stream = streamOf(t, (await programs)['what follows a snapshot is put on top of it']);
  await stream.run('task.logged-not-acked:3', halves);
  const ended = await stream.run('', halves);
  t.is(ended.code, 0, ended.stderr);
  t.notDeepEqual(lastTotals(stream.output()), lastTotals(expected()));
});
