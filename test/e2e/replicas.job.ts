/** A large local file with `--tasks`, whose processes take turns with the state. Results are those of one process. */
import { existsSync } from 'node:fs';
import { constants } from 'node:os';
import test from 'ava';
import { findSetpriv } from '../../src/operator/launch.ts';
import { until } from '../helpers/poll.ts';
import { rainstorm } from '../helpers/processes.ts';
import { Place, range } from './helpers/place.ts';

const RECORDS = 9000;
const KEYS = 7;
const MALFORMED = 7000;
const WAITING = 8000;
const RUN = ['run', 'j.py', 'in.log', '--to', 'out.txt', '--tasks', '2', '--quiet'];

/** The first replica dies on its first record. The job is slow until the next one works, and waits at `WAITING`. */
const script = (dir: string, more = ''): string => `import ctypes, os, time, rainstorm
lines = rainstorm.lines()
is_replica = os.getpgrp() != os.getpid()

def is_first(name):
    try:
        os.mkdir(os.path.join(${JSON.stringify(dir)}, name))
    except FileExistsError:
        return False
    return True

def has(name):
    return os.path.exists(os.path.join(${JSON.stringify(dir)}, name))

if is_replica:
    death_signal, PR_GET_PDEATHSIG = ctypes.c_int(), 2
    ctypes.CDLL(None).prctl(PR_GET_PDEATHSIG, ctypes.byref(death_signal))
    is_first(f'signal-{death_signal.value}')

@lines.transform
def parse(line):
    if is_replica and not has('shared'):
        is_first('died') and os._exit(3) or is_first('shared')
    if not has('shared'):
        time.sleep(0.01)
    number = int(line.split()[0])
    if number >= ${WAITING} and not has('resumed'):
        is_first('waiting')
        time.sleep(0.002)
    return number

@lines.aggregate(key=lambda number: number % ${KEYS}, emit='each')
def total(number, seen=0):
    ${more}
    return seen + number

lines.run()
`;

function input(records: number): string {
  return range(0, records)
    .map((i) => `${i === MALFORMED ? 'none' : i} ${'x'.repeat(1000)}\n`)
    .join('');
}

function expected(): string[] {
  const totals = range(0, KEYS).map(() => 0);
  return range(0, RECORDS)
    .filter((i) => i !== MALFORMED)
    .map((i) => {
      totals[i % KEYS] += i;
      return `{"key": ${i % KEYS}, "total": ${totals[i % KEYS]}}`;
    });
}

test('only a large input that is read to its end gets replicas', async (t) => {
  const place = new Place(t);
  place.write('j.py', script(place.dir));
  place.write('in.log', input(RECORDS));
  place.write('small.log', input(10));
  const plan = async (...words: string[]): Promise<string> =>
    (await place.run(['plan', 'j.py', '--tasks', '2', ...words])).stdout;
  t.regex(await plan('in.log'), /1, with 2 processes\n.*\n.*the processes take turns/);
  t.regex(await plan('small.log'), /share its records by key/);
  t.regex(await plan('in.log', '--follow'), /share its records by key/);
});

test('a replicated job survives a crash, and keeps its plan when it resumes with a slow step', async (t) => {
  const place = new Place(t);
  place.write('j.py', script(place.dir));
  place.write('in.log', input(RECORDS));
  const running = place.start(RUN);
  await until(() => existsSync(place.path('waiting')), { what: 'the last records' });
  running.interrupt();
  await running.ended;
  t.true(existsSync(place.path('died')) && existsSync(place.path('shared')));
  const signal = findSetpriv() === null ? 0 : constants.signals.SIGKILL;
  t.true(existsSync(place.path(`signal-${signal}`)), 'a replica dies with the first process');

  place.write('resumed', '');
  place.write('j.py', script(place.dir, 'time.sleep(0)'));
  const { stderr } = await place.run([...RUN, '--keep-state']);
  t.deepEqual(place.lines(), expected(), stderr);
  const letters = await place.run(['dlq', 'show', 'j']);
  t.regex(letters.stdout, /ValueError.*'none'/);
});

test('a job that changes an undeclared variable continues in one process, also after a suspension', async (t) => {
  const place = new Place(t);
  const job = `import os, time, rainstorm
from rainstorm.hosts import replicas
replicas.BACKLOG_BYTES, replicas.LOSS_SECONDS = -1, 1000
lines, seen = rainstorm.lines(), []

@lines.filter
def waits(line):
    if '8000' <= line[:4] < '9' and line[4] == ' ' and not os.path.exists(${JSON.stringify(place.path('resumed'))}):
        open(${JSON.stringify(place.path('waiting'))}, 'w').close()
        time.sleep(0.002)
    return True

lines.aggregate({'n': rainstorm.agg.count()}, emit='each')

@lines.transform
def thousands(result):
    if result.n > 3000 and result.n % 1000 == 0:
        getattr(seen, 'append')(result.n)
        return str(sum(seen))

lines.run()
`;
  place.write('j.py', job);
  place.write('in.log', input(RECORDS));
  const running = place.start(RUN);
  await until(() => existsSync(place.path('waiting')), { what: 'the last records' });
  running.interrupt();
  await running.ended;
  place.write('resumed', '');
  const { stderr } = await place.run(RUN);
  t.regex((await place.run(['plan', 'j.py', 'in.log', '--tasks', '2'])).stdout, /take turns/);
  t.deepEqual(place.lines(), ['4000', '9000', '15000', '22000', '30000', '39000'], stderr);
});

test('crash-test finds the same results when it kills processes that take turns', async (t) => {
  const place = new Place(t);
  // Without a backlog, the first process waits until its replica has started.
  const job = `import rainstorm
from rainstorm.hosts import replicas
replicas.BACKLOG_BYTES, replicas.LOSS_SECONDS = -1, 1000
lines = rainstorm.lines()
lines.aggregate({'n': rainstorm.agg.count()}, key=lambda line: line[0])
lines.run()
`;
  place.write('j.py', job);
  place.write('in.log', input(RECORDS));
  const words = ['crash-test', 'j.py', 'in.log', '--tasks', '2'];
  t.timeout(600_000);
  const options = { cwd: place.dir, deadlineMs: 600_000 };
  const { code, stdout, stderr } = await rainstorm(t, words, options);
  t.is(code, 0, stderr);
  t.regex(stdout, /^2 tasks.* kills .* same$/m);
});
