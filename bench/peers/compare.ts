/**
 * The same job by everything that people would use instead: some lines of a file are kept, shaped and counted by key,
 * and each count is written.
 *
 *   sh bench/peers/install.sh                  # Bytewax; without it the others are compared
 *   RAINSTORM_BIN=bin/rainstorm node bench/peers/compare.ts [--small] [--lines N] [--rounds N]
 *
 * All take turns in one run and must write the same lines. Start and end of each are counted; processor time is that of
 * all its processes, and memory that of the largest one. Exactly-once is on in RainStorm, recovery in Bytewax. Not
 * measured: several workers, clusters, other jobs.
 */
import { execFileSync } from 'node:child_process';
import {
  appendFileSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { machineLine, median, print, printTable, ResultHash } from '../harness.ts';

const { values } = parseArgs({
  options: {
    small: { type: 'boolean', default: false },
    lines: { type: 'string' },
    rounds: { type: 'string' },
  },
});
const lines = Number(values.lines ?? (values.small ? 20_000 : 1_000_000));
const rounds = Number(values.rounds ?? (values.small ? 1 : 5));
const here = (path: string): string => fileURLToPath(new URL(path, import.meta.url));
const { RAINSTORM_BIN: executable = '' } = process.env;
const engine =
  executable === ''
    ? [process.execPath, here('../../src/main.ts')]
    : [join(process.cwd(), executable)];
const bytewax = here('../../dist/peers/bin/python');

/** Runs a command; prints the seconds of the clock and of processors, and the KiB of its largest process. */
const TIMED = `import resource, subprocess, sys, time
start = time.monotonic()
done = subprocess.run(sys.argv[1:], capture_output=True, text=True)
if done.returncode:
    sys.exit(done.stderr)
used = resource.getrusage(resource.RUSAGE_CHILDREN)
print(time.monotonic() - start, used.ru_utime + used.ru_stime, used.ru_maxrss)
`;
const BYTEWAX = `mkdir recovery && "$0" -m bytewax.recovery recovery 1 &&
exec "$0" -m bytewax.run "flow:get_flow('in.txt', 'out.txt')" -r recovery -s 1 -b 0`;

const script = (name: string, type: string): object => ({ name, type, run: here(`${name}.py`) });
const job = {
  name: 'signs',
  sources: [{ file: 'in.txt' }],
  stages: [script('pick', 'filter'), script('shape', 'transform'), script('count', 'aggregate')],
  sink: { file: 'out.txt', format: 'kv' },
};
const ways: Readonly<Record<string, readonly string[]>> = {
  'one Python loop': ['python3', here('loop.py'), 'in.txt', 'out.txt'],
  'RainStorm, a stream': [
    ...engine,
    'run',
    here('stream.py'),
    'in.txt',
    '--to',
    'out.txt',
    '--quiet',
  ],
  ...(existsSync(bytewax) ? { 'Bytewax, one worker': ['sh', '-c', BYTEWAX, bytewax] } : {}),
  'three scripts in a shell pipe': ['sh', here('pipe.sh'), 'in.txt', 'out.txt'],
  'RainStorm, the same scripts': [...engine, 'run', 'job.json', '--quiet'],
};

const words =
  'Lane Hill Stop Yield School Banner Telspar Merge Parking Regulatory Steel Curve'.split(' ');

/** About 100 bytes: number, one of 200 categories, words; each second line is about a street. */
function makeLine(i: number): string {
  const category = String((i * 7919) % 200).padStart(3, '0');
  const rest = words.map((_word, k) => words[(i * 5 + k * k) % words.length]);
  if (i % 2 === 0) rest[i % 11] = 'Street';
  return `${i},category-${category},${rest.join(' ')}\n`;
}

interface Measured {
  readonly wall: number;
  readonly processor: number;
  readonly peakMb: number;
  readonly hash: string;
}

function run(command: readonly string[], dir: string): Measured {
  const env = { ...process.env, PYTHONPATH: here('.') };
  const timed = execFileSync('python3', ['-c', TIMED, ...command], { cwd: dir, env }).toString();
  const [wall, processor, peak] = timed.split(' ').map(Number);
  const hash = new ResultHash();
  hash.add(readFileSync(join(dir, 'out.txt'), 'utf8').split('\n').sort().join('\n'));
  for (const made of ['out.txt', '.rainstorm', 'recovery']) {
    rmSync(join(dir, made), { recursive: true, force: true });
  }
  return { wall, processor, peakMb: peak / 1024, hash: hash.toString() };
}

const dir = mkdtempSync(join(tmpdir(), 'rainstorm-bench-'));
try {
  // In parts, because ten million lines exceed the longest string.
  for (let first = 0; first < lines; first += 1_000_000) {
    const length = Math.min(1_000_000, lines - first);
    const part = Array.from({ length }, (_, i) => makeLine(first + i));
    appendFileSync(join(dir, 'in.txt'), part.join(''));
  }
  writeFileSync(join(dir, 'job.json'), JSON.stringify(job));
  print(`${machineLine()}; ${lines} lines, medians of ${rounds} rounds`);
  if (!existsSync(bytewax)) print('without Bytewax: sh bench/peers/install.sh installs it');
  const results = Array.from({ length: rounds }, () =>
    Object.values(ways).map((command) => run(command, dir)),
  );
  const rows = Object.keys(ways).map((name, i) => {
    const own = results.map((round) => round[i]);
    const middle = (of: (one: Measured) => number): number => median(own.map(of));
    const overLoop = median(results.map((round) => round[0].wall / round[i].wall));
    return [
      name,
      middle(({ wall }) => wall).toFixed(2),
      middle(({ processor }) => processor).toFixed(2),
      middle(({ peakMb }) => peakMb).toFixed(0),
      overLoop.toFixed(2),
      own[0].hash,
    ];
  });
  printTable(['', 'wall s', 'processor s', 'peak MB', 'speed over the loop', 'result'], rows);
  if (new Set(results.flat().map(({ hash }) => hash)).size !== 1) throw new Error('results differ');
} finally {
  rmSync(dir, { recursive: true, force: true });
}
