/**
 * Memory, speed and recovery of keyed state and joins, in memory and spilled to disk.
 *
 *   node bench/spill.ts [--keys 10000000] [--rows 2000000] [--memory 32MB] [--small]
 *                       [memory] [disk] [killed] [sessions] [join] [lookup]
 *
 * `memory` and `disk` sum two records for each key. The second ones come in scattered order after all first ones, so
 * nearly each of them finds its key on disk. A checksum of all totals, in order, is compared with an independent one.
 * `killed` is `disk` with a SIGKILL of the engine and of Python near the end; recovery lasts from the next start until
 * the first record, and the times are the sums of both runs.
 * `sessions` keeps a session open for each of at most a million keys, with the default limit.
 * `join` keeps all rows in the buffer of an interval join, and `lookup` in a lookup table. A tenth of them are then
 * matched in scattered order. Each runs with a quarter of the rows and with all, to show whether the peak is level.
 * Not measured: writing a result for every key, a cluster, a disk that is slower than the page cache.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  appendFileSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { present, sleep, systemClock } from '../src/core/index.ts';
import { descendantsOf } from '../test/helpers/process-tree.ts';
import { machineLine, peakMebibytes, print, printTable } from './harness.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    small: { type: 'boolean' },
    keys: { type: 'string' },
    rows: { type: 'string' },
    memory: { type: 'string' },
  },
});
const keys = Number(values.keys ?? (values.small ? 20_000 : 10_000_000));
const tableRows = Number(values.rows ?? (values.small ? 8000 : 2_000_000));
const memory = values.memory ?? `${Math.ceil((keys * 32 * 1024) / 10_000_000)}KB`;
const program = process.env.RAINSTORM_BIN
  ? [resolve(process.env.RAINSTORM_BIN)]
  : [process.execPath, join(import.meta.dirname, '..', 'src', 'main.ts')];
const SAMPLE_MS = 100;
const PRIME = 1_000_003;
const START_S = 1_800_000_000;

const TOTALS = `import rainstorm
events = rainstorm.jsonl('totals.jsonl')
@events.filter
def progress(event):
    if event['n'] % ${Math.ceil(keys / 1000)} == 0:
        with open(__file__ + '.progress', 'w') as file:
            file.write(str(event['n']))
    return True
@events.aggregate(key='user')
def total(event, amount=0):
    return amount + event['n']
@events.aggregate
def checksum(result, value=0):
    return (value * 31 + int(result['user'][4:]) + result['total']) % ${PRIME}
events.run()
`;
const SESSIONS = `import rainstorm
events = rainstorm.jsonl()
@events.aggregate(key='user', time='at', gap='30min', late='1s')
def clicks(event, n=0):
    return n + 1
@events.aggregate
def checksum(result, value=0):
    return (value * 31 + int(result['user'][4:]) + result['clicks']) % ${PRIME}
events.run()
`;
const joinScript = (count: number, isTimed: boolean): string => `import rainstorm
rows, events = rainstorm.jsonl('rows-${count}.jsonl'), rainstorm.jsonl('probes-${count}.jsonl')
${isTimed ? "rows.timed('at'), events.timed('at')" : ''}
@events.join(rows, key='user'${isTimed ? ", before='1000h'" : ''})
def matched(event, row):
    return event['n'] + row['n']
@events.aggregate
def checksum(found, value=0):
    return (value * 31 + found) % ${PRIME}
events.run()
`;

const dir = mkdtempSync(join(tmpdir(), 'rainstorm-bench-'));
const progressFile = join(dir, 'job.py.progress');
const progress = (): number =>
  existsSync(progressFile) ? Number(readFileSync(progressFile, 'utf8')) : -1;

function write(name: string, count: number, line: (n: number) => string): void {
  for (let first = 0; first < count && !existsSync(join(dir, `${name}.done`)); first += 10_000) {
    const lines = Array.from({ length: Math.min(10_000, count - first) }, (_, i) =>
      line(first + i),
    );
    appendFileSync(join(dir, name), `${lines.join('\n')}\n`);
  }
  writeFileSync(join(dir, `${name}.done`), '');
}

/** Makes `read` return 0 for a process that has just ended. */
const ifAlive =
  (read: (pid: number) => number) =>
  (pid: number): number => {
    try {
      return read(pid);
    } catch (error) {
      if (['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code ?? '')) return 0;
      throw error;
    }
  };
const peakOf = ifAlive(peakMebibytes);
const processorMs = ifAlive((pid) => {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1].split(' ');
  return 10 * (Number(fields[11]) + Number(fields[12]));
});

/** Runs the job until it ends, or kills it once it has reached the record `killAt`. */
async function run(words: readonly string[], limit: string, killAt = Number.POSITIVE_INFINITY) {
  const [command, ...rest] = [
    ...program,
    'run',
    'job.py',
    ...words,
    '--to',
    'out.jsonl',
    '--quiet',
  ];
  const env = { ...process.env, RAINSTORM_STATE_MEMORY: limit };
  rmSync(progressFile, { force: true });
  const begun = systemClock.now();
  const child = spawn(command, rest, { cwd: dir, env, stdio: ['ignore', 'ignore', 'inherit'] });
  const [pid, exit] = [present(child.pid, 'the job has started'), once(child, 'exit')];
  const found = { engine: 0, python: 0, firstMs: 0, ms: 0, cpuMs: 0 };
  while (child.exitCode === null && child.signalCode === null) {
    const children = descendantsOf(pid);
    found.engine = Math.max(found.engine, peakOf(pid));
    found.python = Math.max(found.python, ...children.map(peakOf));
    found.cpuMs = Math.max(
      found.cpuMs,
      [pid, ...children].map(processorMs).reduce((a, b) => a + b),
    );
    if (found.firstMs === 0 && progress() >= 0) found.firstMs = systemClock.now() - begun;
    if (progress() >= killAt) {
      for (const each of [...children, pid]) process.kill(each, 'SIGKILL');
      await exit;
      return { ...found, ms: systemClock.now() - begun, isKilled: true };
    }
    await Promise.race([exit, sleep(systemClock, SAMPLE_MS)]);
  }
  if (child.exitCode !== 0) throw new Error(`the job exited with ${child.exitCode}`);
  return { ...found, ms: systemClock.now() - begun, isKilled: false };
}

/** Compares the job's checksum with that of `expected`, the result of each user in order. */
function check(expected: Float64Array): void {
  const { checksum } = JSON.parse(readFileSync(join(dir, 'out.jsonl'), 'utf8'));
  const wanted = expected.reduce((value, sum, user) => (value * 31 + user + sum) % PRIME, 0);
  if (checksum !== wanted) throw new Error(`the checksum is ${checksum} instead of ${wanted}`);
}

async function totals(limit: string, isKilled: boolean) {
  const userOf = (n: number): number => (n < keys ? n : (n * PRIME) % keys);
  write('totals.jsonl', 2 * keys, (n) => `{"user": "user${userOf(n)}", "n": ${n}}`);
  writeFileSync(join(dir, 'job.py'), TOTALS);
  const before = isKilled ? await run([], limit, 1.8 * keys) : null;
  if (before?.isKilled === false) throw new Error('the job ended before it could be killed');
  const found = await run([], limit);
  const sums = new Float64Array(keys);
  for (let n = 0; n < 2 * keys; n++) sums[userOf(n)] += n;
  check(sums);
  return {
    keys,
    engine: Math.max(before?.engine ?? 0, found.engine),
    python: Math.max(before?.python ?? 0, found.python),
    cpuMs: found.cpuMs + (before?.cpuMs ?? 0),
    ms: found.ms + (before?.ms ?? 0),
    firstMs: isKilled ? found.firstMs : 0,
  };
}

async function sessions() {
  const count = Math.min(keys, 1_000_000);
  write('sessions.jsonl', count, (n) => `{"user": "user${n}", "at": ${START_S * 1000 + n}}`);
  writeFileSync(join(dir, 'job.py'), SESSIONS);
  const found = await run(['sessions.jsonl'], '');
  check(new Float64Array(count).fill(1));
  return { ...found, keys: count, firstMs: 0 };
}

async function joined(count: number, isTimed: boolean) {
  const line = (user: number, n: number, at: number): string =>
    `{"user": "user${user}", "n": ${n}, "at": ${START_S * 1000 + at}, "note": "row ${n} of ${count}"}`;
  const matches = Float64Array.from({ length: count / 10 }, (_, n) => (n * PRIME) % count);
  write(`rows-${count}.jsonl`, count, (n) => line(n, n, n));
  write(`probes-${count}.jsonl`, matches.length, (n) => line(matches[n], n, count + n));
  writeFileSync(join(dir, 'job.py'), joinScript(count, isTimed));
  const found = await run([], memory);
  check(matches);
  return { ...found, keys: count, firstMs: 0 };
}

const growing = (isTimed: boolean) =>
  [Math.floor(tableRows / 4), tableRows].map((count) => () => joined(count, isTimed));

const VARIANTS: Record<string, readonly (() => ReturnType<typeof totals>)[]> = {
  memory: [() => totals('1000GB', false)],
  disk: [() => totals(memory, false)],
  killed: [() => totals(memory, true)],
  sessions: [sessions],
  join: growing(true),
  lookup: growing(false),
};

try {
  const seconds = (ms: number): string => (ms === 0 ? '-' : (ms / 1000).toFixed(1));
  const rows: string[][] = [];
  for (const name of positionals.length > 0 ? positionals : Object.keys(VARIANTS)) {
    if (!(name in VARIANTS)) throw new Error(`unknown variant ${name}`);
    for (const variant of VARIANTS[name]) {
      const { keys: count, ms, cpuMs, firstMs, engine, python } = await variant();
      rows.push([
        name,
        `${count}`,
        seconds(ms),
        seconds(cpuMs),
        seconds(firstMs),
        engine.toFixed(0),
        python.toFixed(0),
      ]);
      for (const left of ['.rainstorm', 'out.jsonl'])
        rmSync(join(dir, left), { recursive: true, force: true });
    }
  }
  print(`${machineLine()}; limit ${memory}; all results are exact`);
  printTable(['', 'keys', 'wall s', 'CPU s', 'recovery s', 'engine MiB', 'Python MiB'], rows);
} finally {
  rmSync(dir, { recursive: true, force: true });
}
