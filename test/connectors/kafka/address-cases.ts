/** Jobs whose brokers get other addresses. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '../../../src/core/index.ts';
import { oneLine } from '../../helpers/one-line.ts';
import { until } from '../../helpers/poll.ts';
import { copyJob, follow, untilRead } from './jobs.ts';
import { type KafkaProxy, startProxy } from './proxy.ts';
import type { Broker } from './servers.ts';
import { kafkaTest } from './shared-broker.ts';

/** The broker under another cluster id. It has the same topics and offsets, so only that id tells it apart. */
function inOtherCluster({ dir, port }: Broker): Promise<KafkaProxy> {
  const properties = readFileSync(join(dir, 'data', 'meta.properties'), 'utf8');
  const [, id] = present(/^cluster\.id=(.+)$/m.exec(properties), 'a broker stores its cluster id');
  return startProxy(port, async (_, forward) => {
    const response = await forward();
    if (response.includes(id)) response.write('other', response.indexOf(id));
    return response;
  });
}

kafkaTest(
  'a job file keeps its offsets with other addresses and options, but not in another cluster',
  async (t, { broker, client, place }) => {
    await client.create('relocated', 1);
    await client.create('relocated-copy', 1);
    const add = (value: string): Promise<void> => client.produce('relocated', [{ value }]);
    const copied = (count: number) => untilRead(() => client.values('relocated-copy'), count);
    const jobAt = (brokers: string, access = {}, options = {}): string[] =>
      copyJob(
        place,
        'relocated',
        { url: `kafka://${brokers}/relocated`, follow: true, ...access, ...options },
        { url: `kafka://${brokers}/relocated-copy`, ...access },
      );
    await add('a');
    const first = follow(t, place, jobAt(broker.address));
    await copied(1);
    await first.suspend();

    const stranger = await inOtherCluster(broker);
    t.teardown(() => stranger.close());
    const refusal = async (brokers: string) => oneLine((await place.run(jobAt(brokers))).stderr);
    const elsewhere = `127.0.0.1:${stranger.port}`;
    t.regex(await refusal(elsewhere), /is not the job's source .*: it is in the cluster/);
    t.regex(await refusal(`${broker.address},${elsewhere}`), /belong to several clusters/);

    await add('lost');
    await add('b');
    await client.call('truncate', 'relocated', 0, 2);
    const both = `${broker.address},localhost:${broker.port}`;
    const second = follow(t, place, jobAt(both, {}, { onGap: 'skip' }));
    t.deepEqual(await copied(2), ['a', 'b']);
    await until(() => /skipped a gap/.test(second.stderr()), { what: 'the warning' });

    jobAt(elsewhere);
    const refused = oneLine((await place.run(['update', 'relocated.yaml'])).stderr);
    t.regex(refused, /is not the job's source/);
    t.notRegex(refused, /--from-now|savepoint/);
    const fromNow = await place.run(['update', 'relocated.yaml', '--from-now']);
    t.regex(oneLine(fromNow.stderr), /relocated is on another server/);

    const sasl = { mechanism: 'plain', user: 'test', password: { file: 'password' } };
    place.write('password', 'test-secret');
    jobAt(`127.0.0.1:${broker.port + 2}`, { tls: { ca: join(broker.dir, 'ca.pem') }, sasl });
    await place.done(t, ['update', 'relocated.yaml']);
    const wrongUser = { tls: { ca: join(broker.dir, 'ca.pem') }, sasl: { ...sasl, user: 'none' } };
    jobAt(`127.0.0.1:${broker.port + 2}`, wrongUser);
    const mistyped = oneLine((await place.run(['update', 'relocated.yaml'])).stderr);
    t.regex(mistyped, /authentication failed/);
    await add('c');
    t.deepEqual(await copied(3), ['a', 'b', 'c']);
  },
);

kafkaTest(
  'a query keeps its totals at another address, and through a topic that is created again',
  async (t, { broker, client, place }) => {
    await client.create('sold', 1);
    const sell = (units: number) => client.produce('sold', [{ value: `{"units":${units}}` }]);
    const start = (url: string) => {
      const query = `SELECT sum(units) AS units FROM '${url}'`;
      return follow(t, place, ['sql', query, '--follow', '-o', 'sold.jsonl']);
    };
    const total = async (count: number): Promise<number> => {
      await place.untilLines(count, 'sold.jsonl');
      return JSON.parse(place.lines('sold.jsonl')[count - 1]).after.units;
    };
    const recreate = async (): Promise<void> => {
      await client.call('delete', 'sold');
      await client.create('sold', 2);
    };
    await sell(1);
    const first = start(`kafka://${broker.address}/sold`);
    t.is(await total(1), 1);
    await first.suspend();

    await recreate();
    await sell(10);
    const second = start(`kafka://localhost:${broker.port}/sold?onGap=skip`);
    t.is(await total(2), 11);
    await recreate();
    await sell(100);
    t.is(await total(3), 111);
    await second.suspend();
    t.is(oneLine(second.stderr()).match(/sold was deleted and created again/g)?.length, 2);
  },
);

kafkaTest('an update gives a query another address in a variable', async (t, kafka) => {
  const { broker, client, place } = kafka;
  await client.create('variable', 1);
  place.write('variable.sql', `SELECT sum(n) AS n FROM '\${KAFKA}/variable'`);
  const at = (host: string): string[] => ['--env', `KAFKA=kafka://${host}:${broker.port}`];
  const job = ['run', 'variable.sql', '--follow', '-o', 'variable.jsonl', ...at('127.0.0.1')];
  const running = follow(t, place, job);
  await until(() => /starts/.test(running.stderr()), { what: 'the start on an empty topic' });
  await client.produce('variable', [{ value: '{"n":1}' }]);
  await place.untilLines(1, 'variable.jsonl');
  const { stderr } = await place.run(['update', 'variable', ...at('localhost')]);
  t.regex(oneLine(stderr), /is now reached as kafka:\/\/localhost/);
  await client.produce('variable', [{ value: '{"n":2}' }]);
  await place.untilLines(2, 'variable.jsonl');
  t.like(JSON.parse(place.lines('variable.jsonl')[1]), { after: { n: 3 } });
});

kafkaTest('a script resumes with another address in a variable', async (t, kafka) => {
  const { broker, client, place } = kafka;
  await client.create('scripted', 1);
  place.write(
    'scripted.py',
    `import os, rainstorm
orders = rainstorm.jsonl(os.environ['KAFKA'] + '/scripted', follow=True)
@orders.aggregate(emit='each')
def count(order, n=0):
    return n + 1
orders.to('scripted.jsonl')
rainstorm.run()
`,
  );
  const jobAt = (host: string, other = 'a'): string[] => [
    ...['run', 'scripted.py', '--env', `KAFKA=kafka://${host}:${broker.port}`],
    ...['--env', `OTHER=kafka://${other}`],
  ];
  for (const [i, host] of ['127.0.0.1', 'localhost'].entries()) {
    await client.produce('scripted', [{ value: '{}' }]);
    const running = follow(t, place, jobAt(host));
    await place.untilLines(i + 1, 'scripted.jsonl');
    await running.suspend();
  }
  t.deepEqual(place.lines('scripted.jsonl'), ['{"count": 1}', '{"count": 2}']);
  const { stderr } = await place.run(jobAt('localhost', 'b'));
  t.regex(oneLine(stderr), /the variable OTHER is not the address of a source or sink/);
});

kafkaTest('a wider pattern gets no advice that would read a topic twice', async (t, kafka) => {
  const { client, place, url } = kafka;
  await client.create('twice', 1);
  await client.produce('twice', [{ value: '{"n":1}' }]);
  const write = (topic: string): string =>
    place.write(
      'twice.py',
      `import rainstorm\nrainstorm.jsonl('${url(topic)}', follow=True).to('twice.jsonl')\nrainstorm.run()\n`,
    );
  write('twice');
  follow(t, place, ['run', 'twice.py']);
  await place.untilLines(1, 'twice.jsonl');
  write('twice*');
  const { stderr } = await place.run(['update', 'twice']);
  t.regex(stderr, /UPDATE_UNSUPPORTED/);
  t.notRegex(stderr, /--from-now/);
});
