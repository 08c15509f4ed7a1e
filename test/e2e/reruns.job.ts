/** A new run neither replaces results that it cannot compute again nor repeats any, unless the user says so. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, closeSync, mkdirSync, openSync, renameSync, rmSync } from 'node:fs';
import test, { type ExecutionContext } from 'ava';
import { startReceiver } from '../connectors/http/tools.ts';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { rainstormCommand } from '../helpers/processes.ts';
import { Place, same } from './helpers/place.ts';

function following(place: Place, sink: Record<string, unknown>): string[] {
  place.write('app.log', 'a\n');
  const sources = [{ file: 'app.log', follow: true }];
  return [...place.job({ sources, stages: [same], sink }), '--quiet'];
}

/** Runs the job until `isDone`, and suspends it. Returns what it said. */
async function runUntil(
  t: ExecutionContext,
  place: Place,
  words: readonly string[],
  isDone: () => boolean,
): Promise<string> {
  const running = place.start(words);
  await until(() => running.stderr().includes(' starts\n') && isDone(), { what: 'the results' });
  running.interrupt();
  const { code, stderr } = await running.ended;
  t.is(code, 0, stderr);
  return oneLine(stderr);
}

test('--restart keeps a copy of the results of a log only once it has been rotated', async (t) => {
  const place = new Place(t);
  const words = [...following(place, { file: 'out.txt', format: 'value' }), '--restart'];
  const has = (text: string) => () => place.files().includes('out.txt') && place.text() === text;
  await runUntil(t, place, words, has('a\n'));
  place.write('app.log', 'a\nb\n');
  t.notRegex(await runUntil(t, place, words, has('a\nb\n')), /warning/);

  renameSync(place.path('app.log'), place.path('app.log.1'));
  place.write('app.log', 'c\n');
  const said = await runUntil(t, place, words, has('c\n'));
  const [, copy] = /a copy is kept as (\S+)\n.* starts\n/.exec(said) ?? [];
  t.is(place.text(copy), 'a\nb\n', said);
});

/** Runs the job until `out.txt` has `lines`, and stops it. Returns what `stop` said. */
async function runAndStop(t: ExecutionContext, place: Place, words: string[], lines: number) {
  const running = place.start(words);
  await until(() => /( starts|\])\n/.test(running.stderr()), { what: 'the start' });
  t.regex(running.stderr(), / starts\n/);
  await place.untilLines(lines);
  const said = await place.done(t, ['stop', 'job']);
  await running.ended;
  return said;
}

test('after stop, a run appends only if it reads nothing again', async (t) => {
  const place = new Place(t);
  const words = following(place, { file: 'out.txt', format: 'value', again: 'append' });
  t.regex(await runAndStop(t, place, words, 1), /next run starts without .* position in app\.log/);
  const refused = await place.run(words);
  t.is(refused.code, 2);
  t.regex(oneLine(refused.stderr), /read app\.log again.*out\.txt a second time.*--restart/);
  renameSync(place.path('app.log'), place.path('app.log.1'));
  place.write('app.log', 'b\n');
  await runAndStop(t, place, words, 2);
  t.is(place.text(), 'a\nb\n');
});

test('after stop, the results of a folder are replaced only while it has all files', async (t) => {
  const place = new Place(t);
  mkdirSync(place.path('in'));
  place.write('in/1.log', 'a\n');
  const sink = { file: 'out.txt', format: 'value', again: 'replace' };
  const sources = [{ file: 'in/*.log', follow: true }];
  const words = [...place.job({ sources, stages: [same], sink }), '--quiet'];
  await runAndStop(t, place, words, 1);
  place.write('in/2.log', 'b\n');
  await runAndStop(t, place, words, 2);
  rmSync(place.path('in/1.log'));
  const refused = await place.run(words);
  t.is(refused.code, 2);
  t.regex(oneLine(refused.stderr), /1\.log have been deleted.*out\.txt.*--restart/);
  await place.done(t, ['clean', 'job']);
  t.is((await place.run(words)).code, 2, 'nor once its logs are removed');
  t.is(place.text(), 'a\nb\n');
});

test('a resumed followed job continues on stdout, unless that file was emptied', async (t) => {
  const place = new Place(t);
  place.write('app.csv', 'n\n1\n');
  place.write('out.txt', '');
  const words = ['sql', "FROM 'app.csv'", '--follow', '--format', 'csv', '--quiet'];
  const [program, ...before] = rainstormCommand();
  const print = async (flags: string, last: string): Promise<string> => {
    const out = openSync(place.path('out.txt'), flags);
    const child = spawn(program, [...before, ...words], {
      cwd: place.dir,
      stdio: ['ignore', out, 'ignore'],
    });
    t.teardown(() => child.kill('SIGKILL'));
    closeSync(out);
    const ended = once(child, 'exit');
    await until(() => place.text().endsWith(`${last}\n`), { what: `the row ${last}` });
    child.kill('SIGINT');
    t.deepEqual(await ended, [0, null]);
    appendFileSync(place.path('app.csv'), `${Number(last) + 1}\n`);
    return place.text();
  };
  t.is(await print('a', '1'), 'n\n1\n');
  t.is(await print('a', '2'), 'n\n1\n2\n');
  t.is(await print('w', '3'), 'n\n1\n2\n3\n');
});

test('stop ends an interrupted run over stdin, and an empty stdin does not', async (t) => {
  const place = new Place(t);
  const words = place.job({
    sources: ['-'],
    stages: [same],
    sink: { file: 'out.txt', format: 'value' },
  });
  const [program, ...before] = rainstormCommand();
  const child = spawn(program, [...before, ...words], { cwd: place.dir });
  t.teardown(() => child.kill('SIGKILL'));
  const ended = once(child, 'exit');
  child.stdin.write('a\n');
  await place.untilLines(1);
  child.kill('SIGINT');
  await ended;
  const refused = await place.start(words, '').ended;
  t.is(refused.code, 2);
  const [, job] = /stdin is empty.*`rainstorm stop (\w+)`/.exec(oneLine(refused.stderr)) ?? [];
  await place.done(t, ['stop', job]);
  t.like(JSON.parse((await place.run(['jobs', '--json'])).stdout), [{ state: 'stopped' }]);
  t.is(place.text(), 'a\n');
});

test('--restart alone does not send results to a URL a second time', async (t) => {
  const [place, receiver] = [new Place(t), await startReceiver(t)];
  const words = following(place, { url: receiver.url(), format: 'value', again: 'append' });
  await runUntil(t, place, words, () => receiver.requests.length === 1);
  const refused = await place.run([...words, '--restart']);
  t.is(refused.code, 2);
  t.regex(refused.stderr, /--restart would send them a second time/);
  const forced = [...words, '--restart', '--overwrite'];
  t.notRegex(await runUntil(t, place, forced, () => receiver.requests.length === 2), /warning/);
});

test('with new-files, a file of windows gets each one when it is complete', async (t) => {
  const place = new Place(t);
  place.write('in.log', '{"at": "2026-06-01T10:00:00Z"}\n');
  const step = "@s.aggregate(time='at', every='1d')\ndef orders(r, n=0):\n    return n + 1";
  place.write('s.py', `import rainstorm\ns = rainstorm.jsonl()\n${step}\ns.run()\n`);
  const words = place.job({
    sources: ['in.log'],
    stages: [{ name: 's', type: 'aggregate', run: 's.py' }],
    sink: { file: 'out.txt', format: 'value', keep: 'last', again: 'new-files' },
  });
  await place.done(t, words);
  for (const day of [1, 2])
    appendFileSync(place.path('in.log'), `{"at": "2026-06-0${day}T11:00:00Z"}\n`);
  await place.done(t, words);
  t.like(JSON.parse(place.lines().join('')), { start: '2026-06-01T00:00:00Z', orders: 2 });
});

test('the end of a run does not make another job in its folder repeat a record', async (t) => {
  const place = new Place(t);
  const host = place.start(following(place, { file: 'out.txt' }));
  await place.untilLines(1);
  // The first call lasts longer than an ordinary pause waits for it.
  const call = `def call(line):
    with open('calls.log', 'a') as calls:
        calls.write(line + '\\n')
    time.sleep(3 if line == '1' else 0)
    return line`;
  place.write(
    's.py',
    `import time, rainstorm\ns = rainstorm.lines()\n@s.transform\n${call}\ns.run()\n`,
  );
  place.write('in.txt', '1\n2\n3\n');
  const guest = place.start(['run', 's.py', 'in.txt', '--quiet']);
  await place.untilLines(1, 'calls.log');
  host.interrupt();
  t.is((await host.ended).code, 0);
  t.like(await guest.ended, { code: 0, stdout: '1\n2\n3\n' });
  t.is(place.text('calls.log'), '1\n2\n3\n');
});

test('the end of a run leaves alone the Python file that another node in its process is loading', async (t) => {
  const [slow, quick] = [new Place(t), new Place(t)];
  const script = `import os, time, rainstorm
print('loading', file=open('loads.log', 'a'), flush=True)
while not os.path.exists('proceed'): time.sleep(0.01)
rainstorm.lines().run()
`;
  slow.write('s.py', script);
  const loading = slow.start(['run', 's.py', '--quiet'], 'a\n');
  await slow.untilLines(1, 'loads.log');
  quick.write('in.txt', 'b\n');
  await quick.done(t, quick.job({ sources: ['in.txt'], stages: [same] }));
  slow.write('proceed', '');
  t.like(await loading.ended, { code: 0, stdout: 'a\n' });
  t.is(slow.text('loads.log'), 'loading\n');
});
