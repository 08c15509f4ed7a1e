/**
 * The same jobs in RainStorm, in Bytewax and as a plain Python loop (`jobs.ts` lists them).
 *
 *   sh bench/peers/install.sh
 *   RAINSTORM_BIN=bin/rainstorm node bench/peers/compare.ts [JOB...] [--small] [--records N] [--rounds N] [--no-bytewax]
 *
 * The variants of a job take turns and must write the same lines. Times include startup. CPU time is that of all
 * processes, and memory that of the largest one. RainStorm runs exactly-once, and Bytewax with recovery.
 * With `RAINSTORM_BASELINE=OTHER`, each job is compared only with that executable.
 * Not measured: several Bytewax workers, clusters.
 */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { machineLine, median, print, printTable, ResultHash } from '../harness.ts';
import { BYTEWAX, here, type Job, jobs, peersPython, withBaseline } from './jobs.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    small: { type: 'boolean', default: false },
    records: { type: 'string' },
    rounds: { type: 'string' },
    'no-bytewax': { type: 'boolean', default: false },
  },
});
const rounds = Number(values.rounds ?? (values.small ? 1 : 5));

/** Runs a command; prints the seconds of the clock and of processors, and the KiB of its largest process. */
const TIMED = `import resource, subprocess, sys, time
start = time.monotonic()
done = subprocess.run(sys.argv[1:], capture_output=True, text=True)
if done.returncode:
    sys.exit(done.stderr)
used = resource.getrusage(resource.RUSAGE_CHILDREN)
print(time.monotonic() - start, used.ru_utime + used.ru_stime, used.ru_maxrss)
`;

interface Measured {
  readonly wall: number;
  readonly cpu: number;
  readonly peakMb: number;
  readonly hash: string;
}

function run(command: readonly string[], dir: string): Measured {
  const PYTHONPATH = `${here('.')}:${here('jobs')}`;
  const env = { ...process.env, PYTHONPATH, PYTHONUNBUFFERED: undefined };
  const timed = execFileSync('python3', ['-c', TIMED, ...command], { cwd: dir, env }).toString();
  const [wall, cpu, peak] = timed.split(' ').map(Number);
  const hash = new ResultHash();
  hash.add(readFileSync(join(dir, 'out.txt'), 'utf8').split('\n').sort().join('\n'));
  for (const made of ['out.txt', '.rainstorm', 'recovery']) {
    rmSync(join(dir, made), { recursive: true, force: true });
  }
  return { wall, cpu, peakMb: peak / 1024, hash: hash.toString() };
}

function compare(name: string, job: Job, dir: string): void {
  const names = Object.keys(job.variants).filter((one) => one !== BYTEWAX || !values['no-bytewax']);
  const bytewax = names.indexOf(BYTEWAX);
  const results = Array.from({ length: rounds }, () =>
    names.map((variant) => run(job.variants[variant], dir)),
  );
  const rows = names.map((variant, i) => {
    const middle = (of: (one: Measured) => number): number =>
      median(results.map((round) => of(round[i])));
    const speedOver = (peer: number): string =>
      median(results.map((round) => round[peer].wall / round[i].wall)).toFixed(2);
    return [
      variant,
      middle(({ wall }) => wall).toFixed(2),
      middle(({ cpu }) => cpu).toFixed(2),
      middle(({ peakMb }) => peakMb).toFixed(0),
      speedOver(0),
      ...(bytewax > 0 ? [speedOver(bytewax)] : []),
      results[0][i].hash,
    ];
  });
  const ratios = [`x ${names[0]}`, ...(bytewax > 0 ? [`x ${BYTEWAX}`] : [])];
  printTable([name, 'wall s', 'CPU s', 'peak MB', ...ratios, 'result'], rows);
  if (new Set(results.flat().map(({ hash }) => hash)).size !== 1) {
    throw new Error(`the results of ${name} differ`);
  }
}

const chosen = positionals.length > 0 ? positionals : Object.keys(jobs);
const unknown = chosen.find((name) => !Object.hasOwn(jobs, name));
if (unknown !== undefined) throw new Error(`no job ${unknown}; choose from ${Object.keys(jobs)}`);
if (!existsSync(peersPython)) throw new Error('run sh bench/peers/install.sh first');
print(`${machineLine()}; medians of ${rounds} rounds`);
const dir = mkdtempSync(join(tmpdir(), 'rainstorm-bench-'));
try {
  let written: Job['write'] | undefined;
  for (const name of chosen) {
    const job = withBaseline(jobs[name]);
    const records = Number(values.records ?? (values.small ? 30_000 : job.records));
    if (job.write !== written) job.write(dir, records);
    written = job.write;
    compare(`${name}, ${records} records`, job, dir);
  }
} finally {
  rmSync(dir, { recursive: true, force: true });
}
