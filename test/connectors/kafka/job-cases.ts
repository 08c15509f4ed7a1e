/** Whole jobs from topic to topic: in Python, with event time, and through crashes and outages. */
import { seededRandom } from '../../../src/core/index.ts';
import { EditedQuery, totals } from '../../e2e/helpers/edited-query.ts';
import { range } from '../../e2e/helpers/place.ts';
import { REPLACING, replaceTotals } from '../../e2e/helpers/replaced-totals.ts';
import { oneLine } from '../../helpers/one-line.ts';
import { until } from '../../helpers/poll.ts';
import { rainstormCommand } from '../../helpers/processes.ts';
import { copyJob, follow, untilNoLag, untilRead } from './jobs.ts';
import { runKilledPipeline } from './killed-pipeline.ts';
import type { Sent } from './servers.ts';
import { kafkaTest } from './shared-broker.ts';

kafkaTest(
  'keys, headers, times and tombstones pass through Python unchanged',
  async (t, { client, url, place }) => {
    await client.create('letters-in', 1);
    await client.create('letters-out', 1);
    const messages: Sent[] = [
      {
        key: 'a"\n',
        value: '{"n": 12345678901234567890}',
        time: 1,
        headers: [
          ['h', '1'],
          ['h', null],
          ['bin', '\udcff\0'],
        ],
      },
      { key: '\udc80\0', value: null, time: 1_700_000_000_123, headers: [] },
      { key: null, value: '[]', time: 1_600_000_000_000, headers: [] },
    ];
    await client.produce('letters-in', messages);
    place.write(
      'forward.py',
      `import rainstorm

messages = rainstorm.jsonl('${url('letters-in')}', envelope=True)

@messages.transform
def copy(m):
    return rainstorm.Message(key=m['key'], value=m['value'], headers=m['headers'], time=m['time'])

messages.run()
`,
    );
    await place.done(t, ['run', 'forward.py', '--to', `${url('letters-out')}?compression=zstd`]);
    t.deepEqual(
      await untilRead(() => client.consume('letters-out'), 3),
      await client.consume('letters-in'),
    );
  },
);

kafkaTest(
  'a job from topic to topic that is killed at random moments writes each message once',
  async (t, { client, url, place }) => {
    const pipeline = {
      name: 'killed',
      client,
      url,
      replicas: 1,
      dir: place.dir,
      random: seededRandom(1),
    };
    const { sent, received, kills } = await runKilledPipeline({
      ...pipeline,
      command: rainstormCommand(),
    });
    t.true(kills > 0);
    t.deepEqual(received, sent);
  },
);

const WINDOWS = `import rainstorm

events = rainstorm.jsonl().timed('at', late='0s')

@events.aggregate(every='1min')
def count(event, n=0):
    return n + 1

events.run()
`;

kafkaTest(
  'a backlog in several partitions makes no record late',
  async (t, { client, url, place }) => {
    await client.create('backlog', 4);
    // The partitions cover the same hour at different densities, and the messages' own times say nothing.
    const counts = [36_000, 3600, 360, 0];
    for (const [partition, count] of counts.entries()) {
      const eventOf = (i: number): string =>
        JSON.stringify({ at: 1_700_002_800 + (3600 * i) / count, padding: 'x'.repeat(100) });
      await client.produce(
        'backlog',
        range(0, count).map((i) => ({ partition, value: eventOf(i) })),
      );
    }
    // The last partition has only an aborted message and its marker.
    await client.call('transact', 'backlog', 'backlog', [{ partition: 3, value: '{}' }]);
    await client.call('end', 'backlog', false);
    await client.call('wait_for_markers', 'backlog');
    place.write('windows.py', WINDOWS);
    const said = await place.done(t, ['run', 'windows.py', url('backlog'), '--to', 'out.txt']);
    t.notRegex(said, /late/);
    t.deepEqual(
      place.lines().map((line) => JSON.parse(line).count),
      Array(60).fill(666),
    );
  },
);

kafkaTest(
  'a job waits for a broker that was killed, says why, and loses nothing',
  async (t, { broker, client, url, place }) => {
    await client.create('outage-in', 2);
    await client.create('outage-out', 2);
    const send = (from: number, to: number): Promise<void> =>
      client.produce(
        'outage-in',
        range(from, to).map((i) => ({ key: `${i}`, value: `${i}` })),
      );
    const source = { url: url('outage-in'), follow: true, rate: 2000 };
    await send(0, 4000);
    const running = follow(t, place, copyJob(place, 'outage', source, { url: url('outage-out') }));
    await untilRead(() => client.values('outage-out', 'read_uncommitted'), 1);
    await broker.kill();
    try {
      const isShown = (): boolean =>
        /waiting for kafka:.*(ECONNREFUSED|closed)/.test(running.stderr());
      await until(isShown, { what: 'the reason for the pause' });
    } finally {
      await broker.start();
    }
    await send(4000, 5000);
    await untilRead(() => client.values('outage-out'), 5000);
    await running.suspend();
    t.deepEqual(
      (await client.finalValues('outage-out')).map(Number).sort((a, b) => a - b),
      range(0, 5000),
    );
  },
);

kafkaTest(
  'a silent partition holds back windows, unless the stream may be idle',
  async (t, { client, url, place }) => {
    await client.create('silent', 2);
    const at = (partition: number, ...minutes: number[]): Promise<void> =>
      client.produce(
        'silent',
        minutes.map((minute) => ({ partition, value: `{"at": "2020-01-01T00:0${minute}:00Z"}` })),
      );
    const counts = (file: string): number[] =>
      place.lines(file).map((line) => JSON.parse(line).count);
    await at(0, 0, 1, 5);
    place.write('held.py', WINDOWS);
    const held = follow(t, place, [
      'run',
      'held.py',
      url('silent'),
      '--follow',
      '--to',
      'held.txt',
    ]);
    await untilNoLag(client, 'silent', 'rainstorm-held');
    await at(1, 0, 0, 2);
    await place.untilLines(2, 'held.txt');
    await held.suspend();
    t.deepEqual(counts('held.txt'), [3, 1]);

    place.write('idle.py', WINDOWS.replace("late='0s'", "late='0s', idle='1s'"));
    const idle = follow(t, place, [
      'run',
      'idle.py',
      url('silent'),
      '--follow',
      '--to',
      'idle.txt',
    ]);
    await place.untilLines(4, 'idle.txt');
    await idle.suspend();
    t.deepEqual(counts('idle.txt'), [3, 1, 1, 1]);
  },
);

kafkaTest(
  'a query deletes the keys of its earlier run, and those of others only with consent',
  async (t, { client, url, place }) => {
    await client.create('stock', 1);
    const query = "SELECT shelf, count(*) AS n FROM 'moves.jsonl' GROUP BY 1";
    const words = ['sql', query, '--follow', '--to', url('stock'), '--restart'];
    for (const [shelf, messages] of [
      [7, 1],
      [8, 3],
    ]) {
      place.write('moves.jsonl', `{"shelf":${shelf}}\n`);
      const running = follow(t, place, words);
      const ended = running.ended.then(({ stderr }) => Promise.reject(new Error(stderr)));
      await Promise.race([ended, untilRead(() => client.consume('stock'), messages)]);
      await running.suspend();
    }
    t.deepEqual(
      (await client.consume('stock')).map(({ key, value }) => `${key} ${value}`),
      ['7 {"shelf":7,"n":1}', '7 null', '8 {"shelf":8,"n":1}'],
    );
    const other = await place.run([...words, '--name', 'other']);
    t.regex(oneLine(other.stderr), /stock is not empty.*--overwrite/);
  },
);

kafkaTest('a query drops a row whose new value is no JSON', async (t, { client, url, place }) => {
  await client.create('spoiled', 1);
  await client.produce('spoiled', [
    { key: '1', value: '{"id":1}' },
    { key: '2', value: '{"id":2}' },
    { key: '1', value: '{"id":' },
  ]);
  const topic = url('spoiled');
  const { stdout, stderr } = await place.run(['sql', `FROM '${topic}'`, '--key', `${topic}=id`]);
  t.is(stdout, '{"id":2}\n', stderr);
  t.regex(stderr, /\b1 record\b/);
});

kafkaTest('a query applies a truncate event only in order', async (t, { client, url, place }) => {
  const changes = ['{"op":"c","after":{"id":1}}', '{"op":"t"}', '{"op":"c","after":{"id":2}}'];
  const [single, several] = await Promise.all(
    [1, 2].map(async (partitions) => {
      const topic = `truncated-${partitions}`;
      await client.create(topic, partitions);
      await client.produce(
        topic,
        changes.map((value) => ({ partition: 0, value })),
      );
      const options = ['--changes', url(topic), '--key', `${url(topic)}=id`, '--data', topic];
      return place.run(['sql', `FROM '${url(topic)}'`, ...options]);
    }),
  );
  t.is(single.stdout, '{"id":2}\n');
  t.is(several.code, 1);
  t.regex(several.stderr, /truncate event, which has no order/);
});

kafkaTest(
  'a table gets no partial total while a query catches up with a topic',
  async (t, { client, url, place }) => {
    await client.create('replaced', 3);
    const value = JSON.stringify({ k: 1, filler: 'x'.repeat(1000) });
    const messages = range(0, 12_000).map((i) => ({ value, partition: i % 2 }));
    await client.produce('replaced', messages);
    const query = `SELECT k, count(*) AS n FROM '${url('replaced')}' GROUP BY 1`;
    const written = replaceTotals(t, place, ['sql', query, ...REPLACING]);
    t.deepEqual(await written.upTo(12_000), [12_000]);
    await client.produce('replaced', [{ value, partition: 2 }]);
    t.deepEqual(await written.upTo(12_001), [12_000, 12_001]);
  },
);

kafkaTest('a query is edited only while its topic has all messages', async (t, { client, url }) => {
  const messages = [1, 2, 3].map((n) => ({ key: 'a', value: JSON.stringify({ k: n % 2, n }) }));
  const edit = (topic: string, columns: string) => totals(columns, 't', url(topic));
  const follow = async (topic: string, config = {}): Promise<EditedQuery> => {
    await client.create(topic, 1, config);
    await client.produce(topic, messages);
    const job = new EditedQuery(t, edit(topic, 'k, count(*) AS n'));
    job.start();
    await job.shows('0|1 1|2');
    return job;
  };
  const job = await follow('edited');
  t.regex(await job.update(edit('edited', 'k, sum(n) AS total')), /^0 /);
  t.is(job.rows(), '0|2 1|4');
  await client.call('truncate', 'edited', 0, 2);
  const refused = await job.update(edit('edited', 'k, max(n) AS most'));
  t.regex(refused, /^2 .*partition 0 of edited has lost its messages before offset 2/);
  await client.produce('edited', messages);
  await job.shows('0|4 1|8');
  await job.suspend();

  const compacted = await follow('edited-compacted', { 'cleanup.policy': 'compact' });
  t.regex(await compacted.update(edit('edited-compacted', 'k, sum(n) AS n')), /^2 .*is compacted/);
});

kafkaTest(
  'a query is rebuilt for a wider type only while its topic has all messages',
  async (t, { client, url }) => {
    const send = (...rows: object[]) =>
      client.produce(
        'fractions',
        rows.map((row) => ({ value: JSON.stringify(row) })),
      );
    await client.create('fractions', 1);
    await send({ a: 1, b: 1 }, { a: 1, b: 1 });
    // The state cannot be converted, because a fraction makes `//` give other keys.
    const job = new EditedQuery(
      t,
      totals('a // 2 AS x, b // 2 AS y, count(*)', 't', url('fractions')),
    );
    const running = job.start();
    await job.shows('0|0|2');
    await send({ a: 1.5, b: 1 });
    await job.shows('0.5|0|2 0.75|0|1');
    await client.call('truncate', 'fractions', 0, 2);
    await send({ a: 1, b: 1.5 });
    const { code, stderr } = await running.ended;
    t.is(code, 1);
    t.regex(oneLine(stderr), /cannot be rebuilt.*has lost its messages before offset 2/);
  },
);

kafkaTest(
  'a query that failed on an empty topic reads the messages that arrived since',
  async (t, { client, url, place }) => {
    await client.create('unfilled', 1);
    const query = ['sql', `FROM '${url('unfilled')}' ORDER BY id`];
    const commands = [query, [...query, '--key', 'unfilled=id']];
    for (const command of commands) t.regex((await place.run(command)).stderr, /no known columns/);
    await client.produce('unfilled', [{ key: '1', value: '{"id": 1}' }]);
    for (const command of commands)
      t.like(await place.run(command), { code: 0, stdout: '{"id":1}\n' });
  },
);
