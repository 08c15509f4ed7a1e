/**
 * How long a whole run of ten lines takes, from the command to its end. The target is 250 ms.
 *
 *   RAINSTORM_BIN=bin/rainstorm [RAINSTORM_BASELINE=OTHER] node bench/short-run.ts [--small] [--main] [--rounds N]
 *
 * The simplest job runs three times a round: without the user's cache (once per machine), in a new folder, and again in
 * that folder. A windowed job with two tasks and a query over two rows follow, each in a new folder. A baseline
 * executable takes turns with this one, and the ratio is the median over those pairs. `--main` runs only the first run in
 * a folder and the query. `python3 -c pass` is shown for comparison. Not measured: a cold disk cache.
 */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { systemClock } from '../src/core/index.ts';
import { findPython } from '../src/operator/index.ts';
import { machineLine, median, print, printTable } from './harness.ts';

const { values } = parseArgs({
  options: { small: { type: 'boolean' }, main: { type: 'boolean' }, rounds: { type: 'string' } },
});
const rounds = Number(values.rounds ?? (values.small ? 2 : 21));
const { RAINSTORM_BIN: executable = '', RAINSTORM_BASELINE: baseline = '' } = process.env;
const main = fileURLToPath(new URL('../src/main.ts', import.meta.url));
const engine = executable === '' ? [process.execPath, main] : [resolve(executable)];
const { path: interpreter } = await findPython('the benchmark', process.env);
const LETTERS = [...'abcdefghij'];
const FILES = {
  'ten.txt': `${LETTERS.join('\n')}\n`,
  'ten.csv': `letter,at\n${LETTERS.map((letter) => `${letter},1800000000\n`).join('')}`,
  'two.csv': 'city,amount\nOslo,1\nRome,2\n',
  'upper.py': `import rainstorm
lines = rainstorm.lines()

@lines.transform
def upper(line): return line.upper()

lines.run()
`,
  'windows.py': `import rainstorm
rows = rainstorm.csv()

@rows.transform
def parsed(row): return {'letter': row['letter'].upper(), 'at': int(row['at'])}

@rows.aggregate(key='letter', time='at', every='1min')
def seen(row, count=0): return count + 1

@rows.transform
def letter(window): return window['letter']

rows.run()
`,
};

interface Case {
  readonly name: string;
  readonly words: readonly string[];
  /** What is deleted before the run. */
  readonly removed: readonly string[];
  /** The lines that it prints, sorted. */
  readonly expected: readonly string[];
}

const upper = {
  words: ['run', 'upper.py', 'ten.txt'],
  expected: LETTERS.map((letter) => letter.toUpperCase()),
};
const JOB: Case = { name: 'first run in a folder', ...upper, removed: ['.rainstorm'] };
const QUERY: Case = {
  name: 'query over two rows',
  words: ['sql', "SELECT city, sum(amount) AS total FROM 'two.csv' GROUP BY city"],
  expected: ['{"city":"Oslo","total":1}', '{"city":"Rome","total":2}'],
  removed: ['.rainstorm'],
};
const ALL_CASES: readonly Case[] = [
  { name: 'first run on a machine', ...upper, removed: ['empty-cache', '.rainstorm'] },
  JOB,
  { name: 'second run', ...upper, removed: [] },
  {
    name: 'windows, --tasks 2',
    ...upper,
    words: ['run', 'windows.py', 'ten.csv', '--tasks', '2'],
    removed: ['.rainstorm'],
  },
  QUERY,
];
const CASES = values.main ? [JOB, QUERY] : ALL_CASES;

/** The milliseconds of one run in the folder `cwd`. */
function time(
  [program, ...first]: readonly string[],
  cwd: string,
  one: Omit<Case, 'name'>,
): number {
  for (const name of one.removed) rmSync(join(cwd, name), { recursive: true, force: true });
  const cache = join(cwd, one.removed.includes('empty-cache') ? 'empty-cache' : 'cache');
  const start = systemClock.now();
  const printed = execFileSync(program, [...first, ...one.words], {
    cwd,
    env: { ...process.env, XDG_CACHE_HOME: cache },
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  const elapsed = systemClock.now() - start;
  const lines = printed.toString().split('\n').slice(0, -1).sort();
  if (lines.join() !== one.expected.join()) throw new Error(`${program} printed ${printed}`);
  return elapsed;
}

const ms = (value: number): string => `${Math.round(value)} ms`;
const dir = mkdtempSync(join(tmpdir(), 'rainstorm-bench-'));
try {
  const [ours, theirs] = [join(dir, 'ours'), join(dir, 'baseline')];
  for (const folder of [ours, theirs]) {
    mkdirSync(folder);
    for (const [name, text] of Object.entries(FILES)) writeFileSync(join(folder, name), text);
  }
  const python: number[] = [];
  const times = CASES.map((): { own: number[]; other: number[] } => ({ own: [], other: [] }));
  // The first round reads everything from the disk and fills the cache, so it is not counted.
  for (let round = 0; round <= rounds; round++) {
    python.push(time([interpreter], dir, { words: ['-c', 'pass'], removed: [], expected: [] }));
    for (const [i, one] of CASES.entries()) {
      times[i].own.push(time(engine, ours, one));
      if (baseline !== '') times[i].other.push(time([resolve(baseline)], theirs, one));
    }
  }
  const rows = CASES.map(({ name }, i) => {
    const [own, other] = [times[i].own.slice(1), times[i].other.slice(1)];
    const ratio = (): string => median(other.map((value, round) => own[round] / value)).toFixed(2);
    const compared = other.length === 0 ? ['-', '-'] : [ms(median(other)), ratio()];
    return [name, ...[Math.min(...own), median(own), Math.max(...own)].map(ms), ...compared];
  });
  print(`${machineLine()}; ${rounds} rounds; ${interpreter} -c pass: ${ms(median(python))}`);
  printTable(['', 'fastest', 'median', 'slowest', 'baseline', 'time / baseline'], rows);
} finally {
  rmSync(dir, { recursive: true, force: true });
}
