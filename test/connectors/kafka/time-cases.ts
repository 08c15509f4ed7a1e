/** The timestamps of messages as event time, and what a running job shows of its watermark. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Workshop } from '../../crash/program.ts';
import type { Place } from '../../e2e/helpers/place.ts';
import { until } from '../../helpers/poll.ts';
import { start } from '../postgres/killed-job.ts';
import { follow, lettersOf, readAll } from './jobs.ts';
import type { Sent } from './servers.ts';
import { kafkaTest } from './shared-broker.ts';

const at = (minute: number): number => Date.UTC(2026, 2, 1, 10, minute);
const iso = (minute: number): string => new Date(at(minute)).toISOString().replace('.000', '');
const linesOf = (text: string): unknown[] =>
  text
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
const hasDropped = async (place: Place): Promise<boolean> =>
  /dropped as late/.test((await place.run(['jobs'])).stdout);

kafkaTest('timeField adds the timestamp to each JSON object', async (t, { client, url, place }) => {
  await client.create('dated', 1);
  const values = ['{"n": {"sent": 1}} ', ' { }', '{"sent": 1}', '[{}]', '{"n": }', null];
  await client.produce(
    'dated',
    values.map((value) => ({ value, time: at(0) + 7 })),
  );
  const sent = '"sent":"2026-03-01T10:00:00.007+00:00"';
  t.deepEqual(await readAll(t, place, 'dated', { url: url('dated'), timeField: 'sent' }, 4), [
    `{"n": {"sent": 1},${sent}}`,
    `{ ${sent}}`,
  ]);
  t.deepEqual(
    (await lettersOf(place, 'dated')).map(({ reason }) => reason),
    [
      'value: already has the field sent; choose another name for timeField',
      'value: is not a JSON object, which timeField needs',
      'value: is not a JSON object, which timeField needs',
    ],
  );
});

kafkaTest('a keyed topic has the time of each row', async (t, { client, url, place }) => {
  await client.create('prices', 2);
  const schema = { type: 'struct', fields: [{ field: 'id', type: 'int64' }] };
  await client.produce('prices', [
    { key: '1', value: '{"id": 1}', time: at(1), partition: 0 },
    { key: '2', value: '{"id": 2}', time: at(2), partition: 1 },
    { key: '1', value: '{"id": 1}', time: at(3), partition: 0 },
    { key: '2', value: null, time: at(4), partition: 1 },
    { key: '3', value: JSON.stringify({ schema, payload: { id: 3 } }), time: at(5) },
  ]);
  const topic = `'${url('prices')}?timeField=sent'`;
  const words = ['sql', `SELECT id, sent FROM ${topic} ORDER BY id`, '--key', 'prices=id'];
  const rows = [
    { id: 1, sent: iso(3) },
    { id: 3, sent: iso(5) },
  ];
  t.deepEqual(linesOf((await place.run(words)).stdout), rows);
  const timed = `SELECT id, sent FROM timed(${topic}, 'sent') ORDER BY id`;
  t.deepEqual(linesOf((await place.run(['sql', timed, '--key', 'prices=id'])).stdout), rows);
  const refused = await place.run([...words, '--changes', 'prices']);
  t.is(refused.code, 2);
  t.regex(refused.stderr, /timeField cannot add sent to the rows inside changes/);
});

kafkaTest('timeField is a column beside those of Avro', async (t, { client, url, place }) => {
  const schema = { type: 'record', name: 'Tick', fields: [{ name: 'n', type: 'long' }] };
  const answer = JSON.stringify({ id: 1, schema: JSON.stringify(schema) });
  const server = createServer((_, response) => response.end(answer)).listen(0, '127.0.0.1');
  t.teardown(() => void server.close());
  await once(server, 'listening');
  const registry = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  await client.create('ticks', 1);
  await client.produce('ticks', [{ value: '\0\0\0\0\x01\x0e', time: at(1) }]);
  const query = `FROM timed('${url('ticks')}?timeField=sent&registry.url=${registry}', 'sent')`;
  t.deepEqual(linesOf((await place.run(['sql', query])).stdout), [{ n: 7, sent: iso(1) }]);
});

kafkaTest(
  'a running query names the partition that holds its watermark back, and counts late rows',
  async (t, { client, url, place }) => {
    const sent = (partition: number, ...minutes: number[]): Sent[] =>
      minutes.map((minute) => ({ value: '{}', time: at(minute), partition }));
    await client.create('visits', 2);
    await client.produce('visits', [...sent(0, 30), ...sent(1, 1, 2, 12, 3)]);
    const query = `SELECT time_bucket(INTERVAL '10 minutes', sent) AS start, count(*) AS n
      FROM timed('${url('visits')}?timeField=sent', 'sent', late := '1m') GROUP BY start`;
    const running = follow(t, place, ['sql', query, '--follow', '--to', 'out.txt']);
    await place.untilLines(1);
    t.deepEqual(linesOf(place.lines().join('\n')), [{ start: iso(0), n: 2 }]);
    const shown = /watermark 2026-03-01T10:11:00Z .* held back by visits\/1; 1 dropped as late/;
    const isShown = async (): Promise<boolean> => shown.test((await place.run(['jobs'])).stdout);
    await until(isShown, { what: 'the watermark and the late row' });
    await running.suspend();
  },
);

kafkaTest(
  'an empty partition stops no window once it is idle',
  async (t, { client, url, place }) => {
    await client.create('beacons', 3);
    const query = `WITH e AS (SELECT epoch_ms(ms) AS ts FROM '${url('beacons')}')
    SELECT minute(ts) AS m, count(*) AS n FROM timed(e, 'ts', '0s', idle := '1s') GROUP BY ts`;
    const sent = (partition: number, minute: number): Sent => {
      return { value: JSON.stringify({ ms: at(minute) }), partition };
    };
    await client.produce('beacons', [sent(0, 2), sent(0, 3), sent(1, 1), sent(1, 2)]);
    const running = follow(t, place, ['sql', query, '--follow', '--to', 'out.txt']);
    await place.untilLines(3);
    t.deepEqual(place.lines(), ['{"m":1,"n":1}', '{"m":2,"n":2}', '{"m":3,"n":1}']);
    await client.produce('beacons', [sent(2, 4)]);
    await until(() => hasDropped(place), { what: 'the late row' });
    await running.suspend();
  },
);

kafkaTest('a keyed topic has a watermark for each partition', async (t, { client, url, place }) => {
  await client.create('carts', 2);
  const query = `SELECT time_bucket(INTERVAL '10 minutes', ts) AS start, sum(n) AS n
    FROM timed('${url('carts')}', 'ts', '0s') GROUP BY start`;
  const running = follow(t, place, [
    'sql',
    query,
    '--follow',
    '--key',
    'carts=id',
    '--to',
    'out.txt',
  ]);
  const put = (id: number, minute: number, n: number): Sent => {
    return { key: `${id}`, value: JSON.stringify({ id, ts: iso(minute), n }), partition: id % 2 };
  };
  await client.produce('carts', [
    put(0, 1, 1),
    put(2, 12, 10),
    put(4, 50, 0),
    put(1, 2, 2),
    put(3, 11, 20),
  ]);
  await place.untilLines(1);
  const deleted = { key: '3', value: null, partition: 1 };
  await client.produce('carts', [
    put(5, 19, 100),
    put(7, 13, 1),
    put(7, 13, 1000),
    deleted,
    put(9, 20, 0),
  ]);
  await place.untilLines(2);
  t.deepEqual(linesOf(place.lines().join('\n')), [
    { start: iso(0), n: 3 },
    { start: iso(10), n: 1110 },
  ]);
  await running.suspend();
});

kafkaTest('a partition with an open transaction is not idle', async (t, { client, url, place }) => {
  const sent = (partition: number, minute: number): Sent => {
    return { value: JSON.stringify({ ts: iso(minute) }), partition };
  };
  await client.create('withheld', 2);
  await client.produce('withheld', [sent(0, 2), sent(1, 1)]);
  await client.call('transact', 'withholding', 'withheld', [sent(0, 3)]);
  await client.produce('withheld', [sent(0, 4)]);
  const query = `SELECT minute(ts) AS m FROM timed('${url('withheld')}', 'ts', '0s', idle := '1s') GROUP BY ts`;
  const running = follow(t, place, ['sql', query, '--follow', '--to', 'out.txt']);
  await place.untilLines(1); // the other partition is idle
  await client.call('end', 'withholding', true);
  await until(async () => place.lines().length === 4 || (await hasDropped(place)), {
    what: 'the withheld messages',
  });
  t.deepEqual(place.lines(), ['{"m":1}', '{"m":2}', '{"m":3}', '{"m":4}']);
  await running.suspend();
});

kafkaTest(
  'a new partition is read before later messages of the others',
  async (t, { client, url, place }) => {
    const send = (partition: number, minute: number) =>
      client.produce('widened', [{ value: JSON.stringify({ ts: iso(minute) }), partition }]);
    await client.create('widened', 1);
    await send(0, 1);
    const query = `SELECT minute(ts) AS m FROM timed('${url('widened')}', 'ts', '0s')`;
    const running = follow(t, place, ['sql', query, '--follow', '--to', 'out.txt']);
    await place.untilLines(1);
    await client.call('grow', 'widened', 2);
    await send(1, 2);
    await send(0, 3);
    await until(async () => place.lines().length === 3 || (await hasDropped(place)), {
      what: 'the message of the new partition',
    });
    t.deepEqual(place.lines().toSorted(), ['{"m":1}', '{"m":2}', '{"m":3}']);
    await running.suspend();
  },
);

for (const [topic, idle] of [
  ['copied', ''],
  ['copied_idle', ", idle := '1s'"],
]) {
  kafkaTest(
    `no row of Debezium's snapshot is late: ${topic}`,
    async (t, { client, url, place }) => {
      const send = (op: string, ...minutes: number[]) =>
        client.produce(
          topic,
          minutes.map((id) => ({
            value: JSON.stringify({ op, after: { id, ts: iso(id) } }),
            partition: id % 2,
          })),
        );
      await client.create(topic, 2);
      await send('r', 30, 31, 2, 3, 14);
      const query = `SELECT count(*) AS n FROM tumble(timed('${url(topic)}', 'ts', '0s'${idle}), '10m') GROUP BY window_start`;
      const options = ['--follow', '--key', `${topic}=id`, '--changes', topic, '--to', 'out.txt'];
      const running = follow(t, place, ['sql', query, ...options]);
      if (idle === '') {
        const hasRead = async () => /watermark/.test((await place.run(['jobs'])).stdout);
        await until(hasRead, { what: 'the first part of the snapshot' });
        await send('r', 25);
        await send('u', 2, 3);
      }
      await place.untilLines(3);
      t.deepEqual(place.lines(), ['{"n":2}', '{"n":1}', idle === '' ? '{"n":1}' : '{"n":2}']);
      await running.suspend();
    },
  );
}

kafkaTest(
  'a partition does not become idle while the job is frozen',
  async (t, { client, url, place }) => {
    const send = (partition: number, n: number, time: number) =>
      client.produce('frozen_job', [{ value: JSON.stringify({ n }), time, partition }]);
    await client.create('frozen_job', 2);
    await send(1, 1, at(0));
    const workshop = new Workshop();
    t.teardown(() => workshop.close());
    const query = `SELECT max(n) AS n FROM timed('${url('frozen_job')}?timeField=ts', 'ts', '0s', idle := '1s') GROUP BY ts`;
    const job = start(
      await workshop.build(),
      place.dir,
      'sql',
      query,
      '--follow',
      '--to',
      'out.txt',
    );
    t.teardown(async () => {
      job.child.kill('SIGKILL');
      await job.closed;
    });
    await place.untilLines(1);
    job.child.kill('SIGSTOP');
    await send(0, 0, Date.now() + 1_800_000); // the pending fetch returns only this one
    const sentAt = Date.now();
    await send(1, 2, sentAt);
    await until(() => Date.now() > sentAt + 1500, { what: 'the idle time' });
    await send(1, 3, Date.now() + 2000);
    job.child.kill('SIGCONT');
    await place.untilLines(2);
    t.is(place.lines()[1], '{"n":2}');
  },
);
