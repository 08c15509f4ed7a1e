/**
 * The memory of an interval join along its input.
 *
 *   node bench/interval-join.ts [--small]
 *
 * Purchases are joined with the clicks of the previous 30 seconds. Every click has a key of its own, so
 * state that is never evicted would grow with the input. There are nine clicks per purchase, so the
 * purchases run ahead unless their source is paused. Each result is checked.
 *
 * After each tenth of the results, the engine collects its garbage and reports what is live. The packaged executable
 * cannot be asked for that, so this runs the same bundle in Node.js. Not measured: several tasks.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  appendFileSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { present, sleep, systemClock } from '../src/core/index.ts';
import { Workshop } from '../test/crash/program.ts';
import { LiveMemoryProbe } from '../test/helpers/live-memory.ts';
import { descendantsOf } from '../test/helpers/process-tree.ts';
import { benchOptions, machineLine, peakMebibytes, print } from './harness.ts';

const { small } = benchOptions();
/** A point of the curve follows each of these. */
const POINT_RECORDS = small ? 50_000 : 1_000_000;
/** The job is still busy at the last point. */
const RECORDS = 10.5 * POINT_RECORDS;
const START_MS = 1_800_000_000_000;
const STEP_MS = 2;
const CHUNK = 10_000;
const SAMPLE_MS = 100;

const JOB = `import rainstorm
clicks = rainstorm.jsonl('clicks.jsonl').timed('at', late='1s')
purchases = rainstorm.jsonl('purchases.jsonl').timed('at', late='1s')
@purchases.join(clicks, key='visit', before='30s')
def attributed(purchase, click): return click['visit']
purchases.run()
`;

/** The visit of purchase `i`: that of a click up to 40 seconds earlier, which may be too old or not exist. */
const visitOf = (i: number): number => i - 1 - 10 * ((i / 10) % 2000);

/** Writes the input. Returns the expected output, and its size at the number of records of each point. */
function generate(dir: string): { expected: string; points: Map<number, number> } {
  let expected = '';
  const points = new Map<number, number>();
  for (let first = 0; first < RECORDS; first += CHUNK) {
    if (first > 0 && first % POINT_RECORDS === 0) points.set(first, expected.length);
    const lines = { clicks: '', purchases: '' };
    for (let i = first; i < first + CHUNK; i++) {
      const [file, visit] =
        i % 10 ? (['clicks', i] as const) : (['purchases', visitOf(i)] as const);
      lines[file] += `{"visit": ${visit}, "at": ${START_MS + i * STEP_MS}}\n`;
      if (file === 'purchases' && visit > 0 && (i - visit) * STEP_MS <= 30_000)
        expected += `${visit}\n`;
    }
    for (const [file, text] of Object.entries(lines))
      appendFileSync(join(dir, `${file}.jsonl`), text);
  }
  return { expected, points };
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

function printRow(cells: readonly string[]): void {
  print(cells.map((cell) => cell.padStart(14)).join(''));
}

/** Runs the job, and prints a row at each point. */
async function printCurve(): Promise<void> {
  const { expected, points } = generate(dir);
  writeFileSync(join(dir, 'job.py'), JOB);
  const { program } = await workshop.buildAll({ program: [] });
  const [command, ...words] = [...program.command, 'run', 'job.py', '--to', 'out.txt', '--quiet'];
  const env = { ...process.env, ...probe.env };
  const child = spawn(command, words, { cwd: dir, env, stdio: ['ignore', 'ignore', 'inherit'] });
  const [pid, exit] = [present(child.pid, 'the job has started'), once(child, 'exit')];
  const output = join(dir, 'out.txt');
  printRow(['records', 'live heap', 'live buffers', 'resident', 'peak', 'Python peak']);
  const isRunning = (): boolean => child.exitCode === null && child.signalCode === null;
  const written = (): number => statSync(output, { throwIfNoEntry: false })?.size ?? 0;
  for (const [records, bytes] of points) {
    while (isRunning() && written() < bytes)
      await Promise.race([exit, sleep(systemClock, SAMPLE_MS)]);
    const live = isRunning() ? await probe.measure(pid) : null;
    if (live === null) break;
    const python = Math.max(0, ...descendantsOf(pid).map(peakOf));
    const figures = [live.heap, live.buffers, live.resident, peakOf(pid), python];
    printRow([records.toLocaleString('en'), ...figures.map((mib) => mib.toFixed(1))]);
  }
  if ((await exit)[0] !== 0) throw new Error(`the job ended with ${await exit}`);
  if (readFileSync(output, 'utf8') !== expected) throw new Error('the join gave wrong results');
}

print(`${machineLine()}; MiB`);
const dir = mkdtempSync(join(tmpdir(), 'rainstorm-bench-'));
const workshop = new Workshop();
const probe = new LiveMemoryProbe();
try {
  await printCurve();
} finally {
  probe.close();
  workshop.close();
  rmSync(dir, { recursive: true, force: true });
}
