/** Several runs with one data directory: each lasts as long as its own job, whatever becomes of the others. */
import { appendFileSync, existsSync, writeFileSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import test from 'ava';
import { readLock } from '../../src/storage/index.ts';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { signal } from '../helpers/process-tree.ts';
import {
  type Running,
  rainstorm,
  rainstormCommand,
  startProcess,
  startRainstorm,
} from '../helpers/processes.ts';
import { Place, same } from './helpers/place.ts';

const numbers = (from: number, to: number): string =>
  Array.from({ length: to - from }, (_, i) => `${from + i}\n`).join('');

/** A job that follows `NAME.in` and writes `NAME.out`. */
const following = (name: string) => ({
  name,
  sources: [{ file: `${name}.in`, follow: true }],
  stages: [{ ...same, tasks: 2 }],
  sink: { file: `${name}.out`, format: 'value' },
});

function hasLines(place: Place, file: string, count: number): Promise<unknown> {
  const found = (): boolean => existsSync(place.path(file)) && place.lines(file).length === count;
  return until(found, { what: `${count} lines in ${file}` });
}

async function statesOf(place: Place): Promise<Record<string, string>> {
  const { stdout } = await place.run(['jobs', '--json']);
  const rows = JSON.parse(stdout) as { name: string; state: string }[];
  return Object.fromEntries(rows.map(({ name, state }) => [name, state]));
}

/** What a job has written may be there before anybody says that it runs. */
function haveStates(place: Place, wanted: Record<string, string>): Promise<unknown> {
  const found = async (): Promise<boolean> => isDeepStrictEqual(await statesOf(place), wanted);
  return until(found, { what: `jobs that are ${JSON.stringify(wanted)}` });
}

test.serial('two jobs run in one folder, and each outlives the other', async (t) => {
  t.timeout(600_000);
  const place = new Place(t);
  const start = (name: string) => {
    place.write(`${name}.in`, numbers(0, 100));
    const words = place.job(following(name), `${name}.yaml`);
    return startRainstorm(t, [...words, '--quiet'], { cwd: place.dir, deadlineMs: 180_000 });
  };
  const host = start('host');
  await hasLines(place, 'host.out', 100);
  const [first, second] = [start('first'), start('second')];
  await hasLines(place, 'first.out', 100);
  await hasLines(place, 'second.out', 100);
  await haveStates(place, { host: 'running', first: 'running', second: 'running' });

  t.is((await first.kill('SIGINT')).code, 0);
  await haveStates(place, { host: 'running', first: 'suspended', second: 'running' });
  await host.kill('SIGKILL');
  appendFileSync(place.path('second.in'), numbers(100, 200));
  await hasLines(place, 'second.out', 200);
  await haveStates(place, { host: 'suspended', first: 'suspended', second: 'running' });

  t.is((await second.kill('SIGINT')).code, 0);
  const sorted = place.lines('second.out').sort((a, b) => Number(a) - Number(b));
  t.is(`${sorted.join('\n')}\n`, numbers(0, 200));
  t.is((await place.run(['verify', 'second'])).code, 0);
});

test.serial(
  'what a guest reads from stdin and prints is whole when its host is killed',
  async (t) => {
    t.timeout(600_000);
    const place = new Place(t);
    place.write('host.in', numbers(0, 100));
    const host = startRainstorm(t, place.job(following('host')), { cwd: place.dir });
    await hasLines(place, 'host.out', 100);

    writeFileSync(place.path('one'), numbers(0, 5000));
    writeFileSync(place.path('two'), numbers(5000, 10_000));
    const sink = { file: '-', format: 'value' };
    const words = place.job({ ...following('guest'), sources: ['-'], sink }, 'guest.yaml');
    const pipeline = 'mkfifo go; (cat one; read line < go; cat two) | "$@"';
    const command = ['sh', '-c', pipeline, 'sh', ...rainstormCommand(), ...words, '--quiet'];
    const guest = startProcess(t, command, { cwd: place.dir, deadlineMs: 180_000 });
    const printed = (): number => guest.stdout().split('\n').length - 1;
    await until(() => printed() === 5000, { what: 'half of the results' });
    await host.kill('SIGKILL');
    writeFileSync(place.path('go'), '\n');
    const { code, stdout, stderr } = await guest.ended;
    t.is(code, 0, stderr);
    const sorted = stdout
      .trimEnd()
      .split('\n')
      .map(Number)
      .sort((a, b) => a - b);
    t.is(`${sorted.join('\n')}\n`, numbers(0, 10_000));
  },
);

/** Logs each time it is loaded, and writes a file that a restart would empty. */
const counter = `import os, rainstorm
print(os.getppid(), file=open('loads.log', 'a'), flush=True)
seen = open('seen.txt', 'w', buffering=1)
lines = rainstorm.lines()
@lines.transform
def note(line):
    seen.write(line + '\\n')
    return line
lines.run()
`;

test.serial('the end, Ctrl-C and kill -9 of other runs do not restart a script', async (t) => {
  t.timeout(600_000);
  const place = new Place(t);
  const start = async (name: string) => {
    place.write(`${name}.in`, '1\n');
    const run = startRainstorm(t, place.job(following(name), `${name}.yaml`), { cwd: place.dir });
    await hasLines(place, `${name}.out`, 1);
    return run;
  };
  const others = { a: await start('a'), b: await start('b'), c: await start('c') };
  place.write('counter.py', counter);
  place.write('in.txt', numbers(0, 10));
  const words = ['run', 'counter.py', 'in.txt', '--follow', '--to', 'out.txt'];
  const run = startRainstorm(t, words, { cwd: place.dir });
  await hasLines(place, 'out.txt', 10);

  let count = 10;
  /** The paused runs cannot take over the directory, so `next` does. */
  const passTo = async (next: Running, paused: Running[], end: () => Promise<unknown>) => {
    for (const { pid } of paused) signal(pid, 'SIGSTOP');
    await end();
    const isOwner = async () => (await readLock(place.path('.rainstorm')))?.pid === next.pid;
    await until(isOwner, { what: 'the next owner' });
    for (const { pid } of paused) signal(pid, 'SIGCONT');
    appendFileSync(place.path('in.txt'), numbers(count, count + 10));
    count += 10;
    await hasLines(place, 'out.txt', count);
  };
  await passTo(others.b, [others.c, run], () => others.a.kill('SIGKILL'));
  await passTo(others.c, [run], () => place.done(t, ['stop', 'b']));
  await passTo(run, [], () => others.c.kill('SIGINT'));
  await haveStates(place, { a: 'suspended', b: 'stopped', c: 'suspended', counter: 'running' });
  await place.done(t, ['stop', 'counter']);
  t.is((await run.ended).code, 0);
  t.is(place.text('seen.txt'), numbers(0, count));
  t.is(place.text('loads.log'), `${run.pid}\n`, 'it is loaded once, by its own run');
  t.is((await place.run(['verify', 'counter'])).code, 0);
});

test.serial('a savepoint does not wait for a run that has yet to join the new owner', async (t) => {
  t.timeout(600_000);
  const place = new Place(t);
  const start = async (name: string) => {
    place.write(`${name}.in`, '1\n');
    const run = startRainstorm(t, place.job(following(name), `${name}.yaml`), { cwd: place.dir });
    await hasLines(place, `${name}.out`, 1);
    return run;
  };
  const [owner, next, paused] = [await start('a'), await start('b'), await start('c')];
  signal(paused.pid, 'SIGSTOP');
  await owner.kill('SIGINT');
  const isOwner = async () => (await readLock(place.path('.rainstorm')))?.pid === next.pid;
  await until(isOwner, { what: 'the next owner' });
  const { code, stderr } = await place.run(['savepoint', 'b', 'b.sp', '--stop']);
  signal(paused.pid, 'SIGCONT');
  t.is(code, 0, stderr);
  t.true(existsSync(place.path('b.sp')));
});

test.serial('operators of a guest see its environment, and its failure is its own', async (t) => {
  const place = new Place(t);
  place.write('host.in', numbers(0, 100));
  const host = startRainstorm(t, place.job(following('host')), { cwd: place.dir });
  await hasLines(place, 'host.out', 100);
  place.write('one.in', 'one\n');
  const shell = { name: 'shell', type: 'transform', protocol: 'text', run: 'sh' };
  const zone = { ...shell, args: ['-c', 'cat > /dev/null; echo "$TZ"'] };
  const sink = { file: '-', format: 'value' };
  const guest = { name: 'guest', sources: ['one.in'], stages: [zone], sink };
  const env = { TZ: 'Pacific/Chatham' };
  const ended = await rainstorm(t, place.job(guest, 'guest.yaml'), { cwd: place.dir, env });
  t.is(ended.code, 0, ended.stderr);
  t.is(ended.stdout, 'Pacific/Chatham\n');

  const bad = { ...shell, args: ['-c', 'echo it is broken >&2; exit 3'] };
  const failing = place.job({ ...guest, name: 'bad', stages: [bad] }, 'bad.yaml');
  const failed = await rainstorm(t, failing, { cwd: place.dir });
  t.is(failed.code, 1, failed.stderr);
  appendFileSync(place.path('host.in'), numbers(100, 200));
  await hasLines(place, 'host.out', 200);
  t.is((await host.kill('SIGINT')).code, 0);
});

test.serial(
  'a job that runs, and its destination, are left alone by runs and retries',
  async (t) => {
    const place = new Place(t);
    place.write('host.in', numbers(0, 100));
    const words = place.job(following('host'));
    const host = startRainstorm(t, words, { cwd: place.dir });
    await hasLines(place, 'host.out', 100);
    const rival = place.job(
      { ...following('rival'), sources: ['host.in'], sink: 'host.out' },
      'r.yaml',
    );
    for (const line of [words, [...words, '--restart'], [...rival, '--overwrite']]) {
      const { code, stderr } = await place.run(line);
      t.is(code, 3, stderr);
      t.regex(
        oneLine(stderr),
        /^rainstorm: the job host \(\w{8}\) is running in another process; .*\n$/,
      );
    }
    const retried = await place.run(['dlq', 'retry', 'host']);
    t.regex(retried.stderr, /has no dead letters to retry/);
    appendFileSync(place.path('host.in'), numbers(100, 110));
    await Promise.race([hasLines(place, 'host.out', 110), host.ended]);
    t.deepEqual(await statesOf(place), { host: 'running' });
    t.is((await host.kill('SIGINT')).code, 0);
    t.is(place.lines('host.out').length, 110);
  },
);

const total = `import rainstorm
lines = rainstorm.lines('in.txt', follow=True)
lines.aggregate({'n': rainstorm.agg.count()}).to('total.jsonl')
rainstorm.run()
`;

test.serial('stop completes the output of a suspended job while another job runs', async (t) => {
  t.timeout(600_000);
  const place = new Place(t);
  place.write('host.in', '1\n');
  const host = startRainstorm(t, place.job(following('host')), { cwd: place.dir });
  await hasLines(place, 'host.out', 1);
  place.write('in.txt', numbers(0, 10));
  place.write('total.py', total);
  const run = startRainstorm(t, ['run', 'total.py'], { cwd: place.dir });
  const hasRead = async (): Promise<boolean> =>
    /total +running .* - +10 /.test((await place.run(['jobs'])).stdout);
  await until(hasRead, { what: 'ten records read' });
  t.is((await run.kill('SIGINT')).code, 0);

  await place.done(t, ['stop', 'total']);
  t.deepEqual(place.lines('total.jsonl'), ['{"n": 10}']);
  t.is((await host.kill('SIGINT')).code, 0);
});
