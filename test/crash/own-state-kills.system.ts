/** State in a Python stream's own variables is exact under kills, whether or not the user declared it. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { command } from '../cli/helpers.ts';
import { linesOf, range } from '../e2e/helpers/place.ts';
import { startProcess } from '../helpers/processes.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { patchedProgram } from './patched-program.ts';
import type { Program } from './program.ts';

const RECORDS = 6000;
/** The records before this one do not touch the state, so it is found in the middle of the job. */
const FIRST_STATEFUL = 1500;
/** Marks its id as seen, then raises in a later step. */
const RAISING = 1600;
/** Kills its process. */
const DEADLY = 1800;

const idOf = (i: number): number => (i < 2000 ? i : (i * 7) % 2500);
const lines = range(0, RECORDS).map((i) => `${i} ${idOf(i)} ${'x'.repeat(100)}\n`);

const helperModule = `
seen = set()
def is_new(store, key):
    if key in store:
        return False
    store.add(key)
    return True
`;

function script(decorator: string, lastStep: string): string {
  return `import os, rainstorm, helper
lines = rainstorm.lines()

${decorator}
def first_time(line):
    number, id, _ = line.split()
    return int(number) < ${FIRST_STATEFUL} or helper.is_new(helper.seen, id)

@lines.transform
def number(line):
    value = int(line.split()[0])
    if value == ${DEADLY}: os._exit(3)
    if value == ${RAISING}: raise ValueError('bad record')
    return value
${lastStep}
lines.run()
`;
}

const RUNNING_TOTAL = `
@lines.aggregate(emit='each')
def total(value, total=0):
    return total + value
`;

/** What passes the steps. A record that kills its process leaves no trace; one that raises does. */
function passing(): number[] {
  const seen = new Set<number>();
  return range(0, RECORDS).filter((i) => {
    if (i < FIRST_STATEFUL) return true;
    if (i === DEADLY || seen.has(idOf(i))) return false;
    seen.add(idOf(i));
    return i !== RAISING;
  });
}

function runningTotals(): string[] {
  let total = 0;
  return passing().map((value) => {
    total += value;
    return `{"total": ${total}}`;
  });
}

interface Series {
  readonly program: Program;
  readonly source: string;
  readonly kills: readonly string[];
  /** With a pattern, the engine keeps the aggregate's changelog; with a short file, it replays the file. */
  readonly isPattern?: boolean;
}

async function runKilled(t: ExecutionContext, { program, source, kills, isPattern }: Series) {
  t.timeout(600_000);
  const cwd = tmpDir(t);
  writeFileSync(join(cwd, 'stream.py'), source);
  writeFileSync(join(cwd, 'helper.py'), helperModule);
  writeFileSync(join(cwd, 'in.txt'), lines.join(''));
  const start = (words: readonly string[], failpoint = '') =>
    startProcess(t, [...program.command, ...words], {
      cwd,
      env: { ...program.env, RAINSTORM_FAILPOINT: failpoint },
    }).ended;
  const words = ['run', 'stream.py', isPattern ? 'in*.txt' : 'in.txt', '--to', 'out', '--quiet'];
  for (const failpoint of kills) {
    const killed = await start(words, failpoint);
    t.is(killed.signal, 'SIGKILL', `${failpoint}: ${killed.stderr}`);
  }
  const { code, stderr } = await start(words);
  t.is(code, 4, stderr);
  return { results: linesOf(readFileSync(join(cwd, 'out'), 'utf8')), stderr, cwd };
}

const KILLS = ['task.input-logged:1', 'task.input-logged:6', 'task.acked-not-sent:5'];
const undeclared = script('@lines.filter', '');
const withTotals = script('@lines.filter', RUNNING_TOTAL);

test('undeclared state in an imported module survives kills, and one warning names it', async (t) => {
  const program = await patchedProgram('small batches');
  const { results, stderr, cwd } = await runKilled(t, {
    program,
    source: undeclared,
    kills: KILLS,
  });
  t.deepEqual(results, passing().map(String));
  t.is(stderr.match(/warning: a step changes helper\.seen, .*stateful=True/g)?.length, 1, stderr);
  t.regex((await command(cwd, ['verify', 'stream'])).stdout, /PROVED/);
});

test('declared state survives kills without a warning', async (t) => {
  const source = script('@lines.filter(stateful=True)', RUNNING_TOTAL);
  const { results, stderr } = await runKilled(t, {
    program: await patchedProgram('small batches'),
    source,
    kills: KILLS,
  });
  t.deepEqual(results, runningTotals());
  t.notRegex(stderr, /warning/);
});

for (const [recovery, isPattern] of [
  ['its source', false],
  ['its changelog', true],
] as const) {
  test(`undeclared state survives kills beside an aggregate that is restored from ${recovery}`, async (t) => {
    const program = await patchedProgram('small batches');
    const { results, cwd } = await runKilled(t, {
      program,
      source: withTotals,
      kills: KILLS,
      isPattern,
    });
    t.deepEqual(results, runningTotals());
    t.regex((await command(cwd, ['verify', 'stream'])).stdout, /PROVED/);
  });
}

test('a planted bug is detected: replay includes input that never committed', async (t) => {
  const program = await patchedProgram('replays uncommitted input');
  const kills = ['task.input-logged:3'];
  const { results } = await runKilled(t, { program, source: undeclared, kills });
  // The records of the interrupted batch are taken for their own duplicates.
  const found = new Set(results.map(Number));
  const lost = passing().filter((i) => !found.has(i));
  t.true(lost.length > 0 && lost[0] >= FIRST_STATEFUL && lost[0] < DEADLY, `lost ${lost}`);
});

test('a planted bug is detected: replay omits a record that raised after changing the state', async (t) => {
  const program = await patchedProgram('omits records that raised');
  const { results } = await runKilled(t, { program, source: undeclared, kills: [] });
  const exact = new Set(passing());
  t.deepEqual(
    results
      .map(Number)
      .filter((i) => !exact.has(i))
      .map(idOf),
    [RAISING],
  );
});

test('a planted bug is detected: a snapshot contains records that are replayed', async (t) => {
  const source = withTotals.replace("emit='each'", '');
  const series = { source, kills: ['task.last-answered:1'], isPattern: true };
  const totalWith = async (program: Program): Promise<number> =>
    JSON.parse((await runKilled(t, { program, ...series })).results[0]).total;
  const exact = passing().reduce((sum, value) => sum + value);
  t.is(await totalWith(await patchedProgram('small batches')), exact);
  t.true((await totalWith(await patchedProgram('keeps taking snapshots'))) > exact);
});
