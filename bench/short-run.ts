/**
 * How long a whole run of ten lines takes, from the command to its end. The target is 250 ms.
 *
 *   RAINSTORM_BIN=bin/rainstorm node bench/short-run.ts [--small]
 *
 * The job runs three times a round: without the user's bytecode cache (once per machine), in a new folder, and again in
 * that folder. The time of `python3 -c pass` is shown for comparison. Not measured: a cold disk cache.
 */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { systemClock } from '../src/core/index.ts';
import { findPython } from '../src/operator/index.ts';
import { benchOptions, machineLine, median, printTable } from './harness.ts';

const { small } = benchOptions();
const rounds = small ? 2 : 21;
const { RAINSTORM_BIN: executable = '' } = process.env;
const main = fileURLToPath(new URL('../src/main.ts', import.meta.url));
const engine = executable === '' ? [process.execPath, main] : [join(process.cwd(), executable)];
const { path: interpreter } = await findPython('the benchmark', process.env);
const STREAM = `import rainstorm
lines = rainstorm.lines()

@lines.transform
def upper(line): return line.upper()

lines.run()
`;
const TEN = 'abcdefghij'.split('').join('\n').concat('\n');

/** Milliseconds of a command that has to print `expected`. */
function time([program, ...words]: readonly string[], expected: string): number {
  const start = systemClock.now();
  const printed = execFileSync(program, words, {
    cwd: dir,
    env: { ...process.env, XDG_CACHE_HOME: join(dir, 'cache') },
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  if (printed.toString() !== expected) throw new Error(`${program} printed ${printed}`);
  return systemClock.now() - start;
}

const dir = mkdtempSync(join(tmpdir(), 'rainstorm-bench-'));
try {
  writeFileSync(join(dir, 'upper.py'), STREAM);
  writeFileSync(join(dir, 'ten.txt'), TEN);
  const run = [...engine, 'run', 'upper.py', 'ten.txt', '--quiet'];
  const times: number[][] = [];
  // The first round reads everything from the disk.
  for (let round = -1; round < rounds; round++) {
    const python = time([interpreter, '-c', 'pass'], '');
    const own = [['cache', '.rainstorm'], ['.rainstorm'], []].map((removed) => {
      for (const name of removed) rmSync(join(dir, name), { recursive: true, force: true });
      return time(run, TEN.toUpperCase());
    });
    if (round >= 0) times.push([python, ...own]);
  }
  console.log(`${machineLine()}; ${interpreter}; ${rounds} rounds`);
  const heads = [
    'python3 -c pass',
    'first run on a machine',
    'first run in a folder',
    'second run',
  ];
  const rows = heads.map((head, i) => {
    const column = times.map((round) => round[i]);
    const figures = [Math.min(...column), median(column), Math.max(...column)];
    return [head, ...figures.map((ms) => `${Math.round(ms)} ms`)];
  });
  printTable(['', 'fastest', 'median', 'slowest'], rows);
  console.log('to reach: 250 ms');
} finally {
  rmSync(dir, { recursive: true, force: true });
}
