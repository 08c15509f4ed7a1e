/** A new run says what it does to the results of the previous one, and keeps those that it cannot recompute. */
import { renameSync } from 'node:fs';
import test, { type ExecutionContext } from 'ava';
import { startReceiver } from '../connectors/http/tools.ts';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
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
  const [, copy] = /app\.log was rotated, .* a copy is kept as (\S+)\n.* starts\n/.exec(said) ?? [];
  t.is(place.text(copy), 'a\nb\n', said);
});

test('stop says that the position is lost, and the next run that it appends results again', async (t) => {
  const place = new Place(t);
  const words = following(place, { file: 'out.txt', format: 'value', again: 'append' });
  const running = place.start(words);
  await place.untilLines(1);
  t.regex(await place.done(t, ['stop', 'job']), /next run starts without .* position in app\.log/);
  await running.ended;
  const said = await runUntil(t, place, words, () => place.text() === 'a\na\n');
  t.regex(said, /^warning: this run reads app\.log again, .* out\.txt are added a second time/);
});

test('--restart of a finished job says that it appends to a HyDFS file again', async (t) => {
  const place = new Place(t);
  place.write('in.txt', 'a\n');
  const sink = { file: 'hydfs:out', format: 'value', again: 'append' };
  const words = place.job({ sources: ['in.txt'], stages: [same], sink });
  await place.done(t, words);
  t.regex(await place.done(t, [...words, '--restart']), /hydfs:out are added a second time/);
});

test('--restart alone does not send results to a URL a second time', async (t) => {
  const [place, receiver] = [new Place(t), await startReceiver(t)];
  const words = following(place, { url: receiver.url(), format: 'value', again: 'append' });
  await runUntil(t, place, words, () => receiver.requests.length === 1);
  const refused = await place.run([...words, '--restart']);
  t.is(refused.code, 2);
  t.regex(refused.stderr, /--restart would send them a second time/);
  const forced = [...words, '--restart', '--overwrite'];
  t.regex(await runUntil(t, place, forced, () => receiver.requests.length === 2), /a second time/);
});

test('new-files warns that a window starts empty in each run', async (t) => {
  const place = new Place(t);
  place.write('in.log', '{"at": 1}\n');
  const step = "@s.aggregate(time='at', every='1d')\ndef orders(r, n=0):\n    return n + 1";
  place.write('s.py', `import rainstorm\ns = rainstorm.jsonl()\n${step}\ns.run()\n`);
  const words = place.job({
    sources: ['in.log'],
    stages: [{ name: 's', type: 'aggregate', run: 's.py' }],
    sink: { file: 'out.txt', format: 'value', keep: 'last', again: 'new-files' },
  });
  t.regex(await place.done(t, words), /orders starts empty in each run.* is replaced in out\.txt/);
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
