/**
 * Peak memory of an interval join as its input grows tenfold.
 *
 *   node bench/interval-join.ts [--small]
 *
 * Purchases are joined with the clicks of the previous 30 seconds. Every click has a key of its own, so
 * state that is never evicted would grow with the input. There are nine clicks per purchase, so the
 * purchases run ahead unless their source is paused. Each result is checked. Not measured: several tasks.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { present, sleep, systemClock } from '../src/core/index.ts';
import { descendantsOf } from '../test/helpers/process-tree.ts';
import { benchOptions, machineLine, peakMebibytes, print, printTable } from './harness.ts';

const { small } = benchOptions();
const SIZES = small ? [10_000, 100_000] : [1_000_000, 10_000_000];
const START_MS = 1_800_000_000_000;
const STEP_MS = 2;
const CHUNK = 10_000;
const SAMPLE_MS = 100;
const program = process.env.RAINSTORM_BIN
  ? [process.env.RAINSTORM_BIN]
  : [process.execPath, join(import.meta.dirname, '..', 'src', 'main.ts')];

const JOB = `import rainstorm
clicks = rainstorm.jsonl('clicks.jsonl').timed('at', late='1s')
purchases = rainstorm.jsonl('purchases.jsonl').timed('at', late='1s')
@purchases.join(clicks, key='visit', before='30s')
def attributed(purchase, click): return click['visit']
purchases.run()
`;

/** The visit of purchase `i`: that of a click up to 40 seconds earlier, which may be too old or not exist. */
const visitOf = (i: number): number => i - 1 - 10 * ((i / 10) % 2000);

/** Writes the input, and returns the expected output. */
function generate(dir: string, records: number): string {
  const expected: number[] = [];
  for (let first = 0; first < records; first += CHUNK) {
    const lines = { clicks: '', purchases: '' };
    for (let i = first; i < first + CHUNK; i++) {
      const [file, visit] =
        i % 10 ? (['clicks', i] as const) : (['purchases', visitOf(i)] as const);
      lines[file] += `{"visit": ${visit}, "at": ${START_MS + i * STEP_MS}}\n`;
      if (file === 'purchases' && visit > 0 && (i - visit) * STEP_MS <= 30_000)
        expected.push(visit);
    }
    for (const [file, text] of Object.entries(lines))
      appendFileSync(join(dir, `${file}.jsonl`), text);
  }
  return `${expected.join('\n')}\n`;
}

/** The peak of a process, or 0 if it has just ended. */
function peakOf(pid: number): number {
  try {
    return peakMebibytes(pid);
  } catch (error) {
    if (['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code ?? '')) return 0;
    throw error;
  }
}

async function measure(dir: string, records: number): Promise<string[]> {
  const expected = generate(dir, records);
  writeFileSync(join(dir, 'job.py'), JOB);
  const [command, ...words] = [...program, 'run', 'job.py', '--to', 'out.txt', '--quiet'];
  const begun = systemClock.now();
  const child = spawn(command, words, { cwd: dir, stdio: ['ignore', 'ignore', 'inherit'] });
  const [pid, exit] = [present(child.pid, 'the job has started'), once(child, 'exit')];
  let [engine, python] = [0, 0];
  while (child.exitCode === null && child.signalCode === null) {
    engine = Math.max(engine, peakOf(pid));
    python = Math.max(python, ...descendantsOf(pid).map(peakOf));
    await Promise.race([exit, sleep(systemClock, SAMPLE_MS)]);
  }
  const seconds = (systemClock.now() - begun) / 1000;
  if (child.exitCode !== 0) throw new Error(`the job ended with ${await exit}`);
  if (readFileSync(join(dir, 'out.txt'), 'utf8') !== expected)
    throw new Error(`the join of ${records} records gave wrong results`);
  const peaks = [python, engine].map((peak) => `${peak.toFixed(0)} MiB`);
  return [records.toLocaleString('en'), `${seconds.toFixed(1)} s`, ...peaks];
}

print(machineLine());
const rows: string[][] = [];
for (const records of SIZES) {
  const dir = mkdtempSync(join(tmpdir(), 'rainstorm-bench-'));
  try {
    rows.push(await measure(dir, records));
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}
printTable(['records', 'time', 'Python peak RSS', 'engine peak RSS'], rows);
