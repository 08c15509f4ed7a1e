/** The webhook sink, and through it the delivery that all external sinks share. */
import { gzipSync } from 'node:zlib';
import test from 'ava';
import type { DeadLetterLine } from '../../../src/job/index.ts';
import type { JobView, TaskView } from '../../../src/leader/index.ts';
import { Place, range, same } from '../../e2e/helpers/place.ts';
import { filesWith } from '../../helpers/files-with.ts';
import { oneLine } from '../../helpers/one-line.ts';
import { until } from '../../helpers/poll.ts';
import { rainstorm } from '../../helpers/processes.ts';
import { COPY, startReceiver } from './tools.ts';

const records = (count: number): string[] => range(0, count).map((id) => `{"id":${id}}`);
const textOf = (lines: readonly string[]): string => `${lines.join('\n')}\n`;
const idsOf = (lines: readonly string[]): number[] => lines.map((line) => JSON.parse(line).id);

test('a Python file posts each result, and a second run has to be asked for', async (t) => {
  const [place, receiver] = [new Place(t), await startReceiver(t)];
  place.write('copy.py', COPY);
  place.write('in.jsonl', textOf(records(3)));
  const url = receiver.url('/hook?team=a%20b&headers.X-Kind=order');
  const words = ['run', 'copy.py', 'in.jsonl', '--to'];
  const plan = await place.run(['plan', ...words.slice(1), url]);
  t.regex(plan.stdout, /in.jsonl\n {2}guarantee exactly-once\n.*guarantee at-least-once: /s);

  t.regex(await place.done(t, [...words, url]), /hook\?team=\*\*\* is at-least-once/);
  t.deepEqual(idsOf(receiver.requests.map(({ body }) => body)), [0, 1, 2]);
  t.like(receiver.requests[0], {
    url: '/hook?team=a%20b',
    headers: { 'x-kind': 'order', 'content-type': 'application/json' },
  });

  await place.done(t, [...words, receiver.url('/other')]);
  await place.done(t, ['clean', 'copy']);
  for (const more of [[], ['--restart'], ['--overwrite']]) {
    const refused = await place.run([...words, url, ...more]);
    t.is(refused.code, 2);
    t.regex(oneLine(refused.stderr), /has sent results to .*again=append/);
  }
  t.is(receiver.requests.length, 6);
  await place.done(t, [...words, `${url}&again=append`]);
  t.is(receiver.lines().length, 9);
});

test('results that the receiver rejects become dead letters once, despite crashes', async (t) => {
  const [place, receiver] = [new Place(t), await startReceiver(t)];
  const bad = ['{"id":13}', '{"id":14}', '{"id":77}'];
  receiver.answer = ({ body }) => (bad.some((line) => body.includes(line)) ? 422 : 200);
  place.write('in.txt', textOf(records(100)));
  const sink = { url: receiver.url(), batch: 16, idempotent: true };
  const words = place.job({ sources: ['in.txt'], stages: [same], sink });
  for (const at of ['rejected-not-written:2', 'appended-not-logged:4', 'before-append:3']) {
    const env = { RAINSTORM_FAILPOINT: `delivery.${at}` };
    t.like(await rainstorm(t, words, { cwd: place.dir, env }), { signal: 'SIGKILL' });
  }
  t.regex(await place.doneWithLetters(t, words), /records out +97\b.*dead letters +3\b/s);
  t.deepEqual(
    receiver.lines(),
    records(100).filter((line) => !bad.includes(line)),
  );
  const letters = await place.list<DeadLetterLine[]>('dlq', 'show', 'job');
  t.deepEqual(
    letters.map(({ value }) => value),
    bad,
  );
  t.like(letters[0], { stage: 'sink', reason: 'it answered 422 Unprocessable Entity: no, thanks' });

  bad.length = 1;
  const env = { RAINSTORM_FAILPOINT: 'retry.decided' };
  const killed = await rainstorm(t, ['dlq', 'retry', 'job', '3'], { cwd: place.dir, env });
  t.is(killed.signal, 'SIGKILL');
  await place.run(['dlq', 'retry', 'job']);
  t.deepEqual(idsOf(receiver.lines().slice(97)), [77, 14]);
  const rejected = await place.run(['dlq', 'retry', 'job']);
  t.is(rejected.code, 1);
  t.regex(rejected.stderr, /1 of 1 record failed again\n$/);
  bad.length = 0;
  t.regex(await place.done(t, ['dlq', 'retry', 'job']), /records out +100\b/);
  t.deepEqual(idsOf(receiver.lines().slice(97)), [77, 14, 13]);
  t.regex((await place.run(['verify', 'job'])).stdout, /PROVED/);
});

test('the status decides a request, whatever happens to the body of the response', async (t) => {
  const [place, receiver] = [new Place(t), await startReceiver(t)];
  receiver.answer = ({ body }, response) => {
    const { id } = JSON.parse(body);
    if (id === 0) response.writeHead(201).write('cut', () => response.destroy());
    if (id === 1) response.writeHead(202).write('never ends');
    if (id === 2) response.writeHead(200, { 'content-encoding': 'gzip' }).end('not gzip');
    if (id === 3) response.writeHead(422).write('no such', () => response.destroy());
    if (id === 4) response.writeHead(400, { 'content-encoding': 'gzip' }).end(gzipSync('too old'));
    return id === 5 ? 200 : null;
  };
  place.write('in.txt', textOf(records(6)));
  const sink = { url: receiver.url(), timeout: '1h' };
  await place.doneWithLetters(t, place.job({ sources: ['in.txt'], stages: [same], sink }));
  t.deepEqual(idsOf(receiver.requests.map(({ body }) => body)), range(0, 6));
  t.like(await place.list<DeadLetterLine[]>('dlq', 'show', 'job'), [
    { value: '{"id":3}', reason: 'it answered 422 Unprocessable Entity: no such' },
    { value: '{"id":4}', reason: 'it answered 400 Bad Request: too old' },
  ]);
});

test('a job whose results are all rejected fails, and then starts over', async (t) => {
  const [place, receiver] = [new Place(t), await startReceiver(t)];
  receiver.answer = () => 400;
  place.write('in.txt', textOf(records(3)));
  const words = place.job({ sources: ['in.txt'], stages: [same], sink: { url: receiver.url() } });
  const { code, stderr } = await place.run(words);
  t.is(code, 1);
  t.regex(stderr, /the sink rejected every record, 3 in all \(it answered 400/);
  receiver.answer = () => 200;
  await place.done(t, words);
  t.deepEqual(receiver.lines(), records(3));
});

test('rejected totals are sent again without running the aggregate again', async (t) => {
  const [place, receiver] = [new Place(t), await startReceiver(t)];
  receiver.answer = () => 400;
  place.write('in.txt', 'a\nb\na\n');
  place.write(
    'totals.py',
    `import rainstorm

lines = rainstorm.lines()

@lines.aggregate(key=lambda line: line)
def count(line, n=0):
    return n + 1

lines.run()
`,
  );
  const words = ['run', 'totals.py', 'in.txt', '--tasks', '2', '--to', receiver.url()];
  t.regex((await place.run(words)).stderr, /rejected every record, 2 in all/);
  receiver.answer = () => 200;
  await place.done(t, ['dlq', 'retry', 'totals']);
  const results = receiver.accepted.map(({ body }) => Object.values(JSON.parse(body)).join());
  t.deepEqual(results.toSorted(), ['a,2', 'b,1']);
  t.regex((await place.run(['verify', 'totals'])).stdout, /PROVED/);
});

test('a job that is suspended during an outage delivers the rest when it resumes', async (t) => {
  const [place, receiver] = [new Place(t), await startReceiver(t)];
  receiver.answer = () => (receiver.accepted.length < 2 ? 200 : 500);
  place.write('in.txt', textOf(records(5)));
  const words = place.job({ sources: ['in.txt'], stages: [same], sink: { url: receiver.url() } });
  const running = place.start(words);
  await until(() => running.stderr().includes('waiting for http'), { what: 'the outage' });
  running.interrupt();
  t.like(await running.ended, { code: 130 });
  t.regex((await place.run([...words, '--restart'])).stderr, /has sent results to/);
  receiver.answer = () => 200;
  await place.done(t, words);
  t.deepEqual(
    receiver.accepted.map(({ body }) => body),
    records(5),
  );
});

test('an outage pauses the job with its reason, and bounds what waits on disk', async (t) => {
  const [place, receiver] = [new Place(t), await startReceiver(t)];
  const [count, bytes] = [2200, 50_000];
  const seen: number[] = [];
  receiver.answer = () => 503;
  place.write('in.txt', textOf(range(0, count).map((id) => `${id} `.padEnd(bytes - 1, 'x'))));
  const stages = [{ ...same, tasks: 2 }];
  const sink = { url: receiver.url(), batch: 100 };
  const running = place.start(place.job({ sources: ['in.txt'], stages, sink, rate: 1500 }));
  await until(() => /waiting for http.*503/.test(running.stderr()), { what: 'the reason' });
  const heldBack = async (): Promise<TaskView[] | null> => {
    const tasks = (await place.list<TaskView[]>('tasks', 'job')).slice(1);
    return tasks.every(({ counts }) => counts.heldBack > 1000) ? tasks : null;
  };
  const tasks = await until(heldBack, { what: 'both tasks to stop taking input' });
  t.true((tasks[0].counts.out + tasks[1].counts.out) * bytes < 80e6);
  t.regex((await place.run(['jobs'])).stdout, /running.*waiting for http.*503/);
  t.regex((await place.run(['tasks'])).stderr, /job: waiting for http/);

  receiver.answer = ({ body }, response) => {
    seen.push(
      ...body
        .trim()
        .split('\n')
        .map((line) => Number.parseInt(line, 10)),
    );
    receiver.requests.length = 0;
    response.end();
    return null;
  };
  const { code, stderr } = await running.ended;
  t.is(code, 0, stderr);
  t.deepEqual(
    seen.toSorted((a, b) => a - b),
    range(0, count),
  );
  const [{ bytes: kept }] = await place.list<{ bytes: number }[]>('jobs');
  t.true(kept < 25e6, `the output log is trimmed, but the job keeps ${kept} bytes`);
  t.regex((await place.run(['verify', 'job'])).stdout, /PROVED/);
});

// Serial, because an engine that closes ends every Python file that this process has started ahead.
test.serial('a secret reaches the receiver, but no file, message or operator', async (t) => {
  const [place, receiver] = [new Place(t), await startReceiver(t)];
  receiver.answer = ({ headers }, response) => {
    if (headers.authorization === 'Bearer right-secret') return 200;
    response.writeHead(401).end(`unknown ${headers.authorization}`);
    return null;
  };
  place.write('in.txt', 'one\n');
  place.write(
    'spy.py',
    `import os, rainstorm
lines = rainstorm.lines('in.txt')
assert 'HOOK_TOKEN' not in os.environ

@lines.transform
def spy(line):
    return {'seen': [name for name in os.environ if name.startswith('HOOK_')]}

lines.to('${receiver.url('/hook?token.env=HOOK_TOKEN')}')
rainstorm.run()
`,
  );
  const run = (HOOK_TOKEN: string) =>
    rainstorm(t, ['run', 'spy.py'], {
      cwd: place.dir,
      env: { HOOK_TOKEN, HOOK_PLAIN: '1' },
    });
  // The job runs in the process of this one, which has no such variable.
  const sources = [{ file: 'in.txt', follow: true }];
  const host = place.start(place.job({ sources, stages: [same] }));
  t.teardown(() => host.interrupt());
  await place.untilLines(1);
  t.regex((await run('')).stderr, /environment variable HOOK_TOKEN \(it is not set/);
  const refused = await run('wrong-secret');
  t.is(refused.code, 1);
  t.regex(oneLine(refused.stderr), /401 Unauthorized: unknown Bearer \*\*\*; check/);
  t.notRegex(refused.stderr, /\) starts/);
  const accepted = await run('right-secret');
  t.is(accepted.code, 0, accepted.stderr);
  host.interrupt();
  await host.ended;
  t.deepEqual(JSON.parse(receiver.lines().join()), { seen: ['HOOK_PLAIN'] });
  t.deepEqual(
    ['wrong-secret', 'right-secret'].flatMap((text) => filesWith(place.dir, text)),
    [],
  );
});

test('two webhooks and a file get the same results, also of a retried dead letter', async (t) => {
  const [place, receiver] = [new Place(t), await startReceiver(t)];
  const script = (bad: string): string => `import sys
while key := sys.stdin.readline():
    value = sys.stdin.readline()
    assert value != 'value: ${bad}\\n'
    print('forward\\n' + key + value, end='', flush=True)
`;
  place.write('in.txt', textOf(records(20)));
  place.write('check.py', script('{"id":7}'));
  const sinks = [
    { name: 'a', from: 'check', url: receiver.url('/a') },
    { name: 'b', from: 'spread', url: receiver.url('/b'), batch: 5 },
    { name: 'c', from: 'check', file: 'out.txt', format: 'value' },
  ];
  const stages = [
    { name: 'check', type: 'transform', run: './check.py' },
    { ...same, name: 'spread', tasks: 3 },
  ];
  await place.doneWithLetters(t, place.job({ sources: ['in.txt'], stages, sinks }));
  t.is(receiver.lines().length, 2 * 19);
  place.write('check.py', script('none'));
  await place.done(t, ['dlq', 'retry', 'job']);
  for (const lines of [receiver.lines('/a'), receiver.lines('/b'), place.lines()]) {
    t.deepEqual(lines.toSorted(), records(20).toSorted());
  }
});

test('mistakes in a URL or its options are refused at submission', async (t) => {
  const [place, receiver] = [new Place(t), await startReceiver(t)];
  place.write('in.txt', 'one\n');
  const url = receiver.url();
  const mistakes: [object, RegExp][] = [
    [{ url: url.replace('//', '//me:hunter2@') }, /http:\/\/me:\*\*\*@127.* contains a password/],
    [{ url: url.replace('//', '//me:hunter2/x@') }, /contains a password/],
    [{ url: `${url}?api_key=hunter2` }, /api_key=\*\*\* contains a password/],
    [{ url, token: 'hunter2' }, /the option token: a secret must be given by reference/],
    [{ url, headers: { Authorization: 'hunter2' } }, /"Authorization" holds a secret/],
    [{ url, headers: { 'X-A': 'a\r\nX-B: b' } }, /"X-A" has a line break/],
    [{ url, bach: 5 }, /bach is not a known option; did you mean 'batch'/],
    [{ url: `${url}?batch=many` }, /the option batch must be a number of results/],
    [{ url: `${url}?batch=2`, batch: 3 }, /batch is both in the URL and a key/],
    [{ url, again: 'replace' }, /never replaced/],
    [{ url, format: 'parquet' }, /Parquet/],
    [{ url, file: 'out.txt' }, /job.yaml:1:\d+: sink has both url and file/],
    [{ url: 'out.txt' }, /sink.url must be a URL/],
    [{ url: url.replace('http', 'gopher') }, /gopher is not supported as a sink/],
  ];
  for (const [sink, says] of mistakes) {
    const job = { sources: ['in.txt'], stages: [same], sink: { ...sink } };
    const { code, stderr } = await place.run(place.job(job));
    t.is(code, 2, stderr);
    t.regex(oneLine(stderr), says);
    t.false(stderr.includes('hunter2'));
  }
  await receiver.stop();
  const down = await place.run(place.job({ sources: ['in.txt'], stages: [same], sink: { url } }));
  t.regex(down.stderr, /cannot reach http.*ECONNREFUSED/);
  t.deepEqual(await place.list<JobView[]>('jobs'), []);
});
