/** Sources whose topic is a pattern. */
import test from 'ava';
import { isPattern, matcherOf } from '../../../src/connectors/kafka/client/topic-pattern.ts';
import { Gaps } from '../../../src/connectors/kafka/source/gaps.ts';
import {
  loadPosition,
  storePosition,
} from '../../../src/connectors/kafka/source/source-position.ts';
import { silentLog } from '../../../src/core/index.ts';
import { oneLine } from '../../helpers/one-line.ts';
import { until } from '../../helpers/poll.ts';
import { copyJob, follow, readAll, untilNoLag } from './jobs.ts';
import { kafkaTest } from './shared-broker.ts';

test('a topic pattern matches whole names, and internal topics only on request', (t) => {
  const names = ['a.b', 'a-b', 'a-bc', 'xa-b', '_a-b'];
  const matching = (pattern: string): string[] => names.filter((n) => matcherOf(pattern).test(n));
  t.deepEqual(matching('a.*'), ['a.b']);
  t.deepEqual(matching('a?b'), ['a.b', 'a-b']);
  t.deepEqual(matching('*-b'), ['a-b', 'xa-b']);
  t.deepEqual(matching('_*'), ['_a-b']);
  t.deepEqual(matching('{a.b,a-b*}'), ['a.b', 'a-b', 'a-bc']);
  t.deepEqual(['a', 'a{b', 'a,b*', 'a{b,{c}}', '(a|b)*'].filter(isPattern), []);
});

test('the position that an earlier release stored for a topic keeps its form', (t) => {
  const checked = { cluster: { id: 'c', brokers: [] }, topicId: 'x', starts: [0, 0], ends: null };
  const source = { url: 'kafka://broker/rides', checked };
  const stored = { offsets: [4, 7], records: 11, bytes: 90 };
  t.like(storePosition(source, loadPosition(source, stored)), stored);
});

test('onDelete decides about deleted topics, and onGap about all other gaps', async (t) => {
  const skipped = async (options: object, env = {}): Promise<boolean[]> => {
    const gaps = new Gaps({ url: 'kafka://b/*', options, env, log: silentLog } as never);
    const passing = [gaps.pass('expired'), gaps.passDeletion('recreated'), gaps.passTopic('a')];
    return (await Promise.allSettled(passing)).map(({ status }) => status === 'fulfilled');
  };
  t.deepEqual(await skipped({}), [false, false, false]);
  t.deepEqual(await skipped({ onGap: 'skip' }), [true, true, true]);
  t.deepEqual(await skipped({ onDelete: 'skip' }), [false, true, true]);
  t.deepEqual(await skipped({ onGap: 'skip', onDelete: 'fail' }), [true, false, false]);
  const env = { RAINSTORM_KAFKA_ON_GAP: 'skip' };
  t.deepEqual(await skipped({ onDelete: 'fail' }, env), [true, true, true]);
});

kafkaTest('a bounded pattern reads the topics that match', async (t, { client, url, place }) => {
  for (const [topic, partitions] of [
    ['eu.sales', 2],
    ['us.sales', 1],
    ['us.stock', 1],
  ] as const) {
    await client.create(topic, partitions);
    await client.produce(topic, [{ value: `from ${topic}`, partition: partitions - 1 }]);
  }
  const lines = await readAll(t, place, 'sales', { url: url('*.sales'), envelope: true });
  t.deepEqual(
    lines
      .map((line) => JSON.parse(line))
      .map((m) => `${m.topic}/${m.partition} ${m.value}`)
      .sort(),
    ['eu.sales/1 from eu.sales', 'us.sales/0 from us.sales'],
  );
  t.deepEqual(await client.call('lag', 'eu.sales', 'rainstorm-sales'), [0, 0]);
  const rest = { url: url('us.*'), start: 'group:rainstorm-sales' };
  t.deepEqual(await readAll(t, place, 'rest', rest), ['from us.stock']);

  const refusal = async (name: string, source: object, sink?: object): Promise<string> =>
    oneLine((await place.run(copyJob(place, name, { ...source }, sink && { ...sink }))).stderr);
  t.regex(await refusal('none', { url: url('asia.*') }), /no topic matches asia\.\*/);
  t.regex(
    await refusal('fan', { url: url('*.sales'), follow: true }, { url: url('eu.*') }),
    /so the job would read its own results/,
  );
  t.regex(
    await refusal('loop', { url: url('us.*'), follow: true }, { url: url('us.stock') }),
    /matches us\.stock, so the job would read its own results/,
  );
});

kafkaTest(
  'a followed pattern finds new topics, resumes in each, and treats a deleted one as a gap',
  async (t, { client, url, place }) => {
    const add = (topic: string, value: string): Promise<void> => client.produce(topic, [{ value }]);
    const job = (onDelete: string): string[] =>
      copyJob(place, onDelete, { url: url('tenant-*'), follow: true, start: 'latest', onDelete });
    const [strict, lenient] = [follow(t, place, job('fail')), follow(t, place, job('skip'))];
    for (const running of [strict, lenient]) {
      await until(() => /no topic matches/.test(running.stderr()), { what: 'the warning' });
    }
    await client.create('tenant-a', 2);
    await add('tenant-a', 'a1');
    await place.untilLines(1, 'fail.txt');
    await place.untilLines(1, 'skip.txt');
    await lenient.suspend();

    await add('tenant-a', 'a2');
    await client.create('tenant-b', 1);
    await add('tenant-b', 'b1');
    const resumed = follow(t, place, job('skip'));
    await place.untilLines(3, 'skip.txt');
    await place.untilLines(3, 'fail.txt');
    await client.call('delete', 'tenant-a');
    await until(() => /tenant-a was deleted .*onDelete=skip/.test(oneLine(strict.stderr())), {
      what: 'the gap',
    });
    await strict.suspend();
    await client.create('tenant-a', 1);
    await add('tenant-a', 'a3');
    await add('tenant-b', 'b2');
    await place.untilLines(5, 'skip.txt');
    await resumed.suspend();
    t.regex(oneLine(resumed.stderr()), /skipped a gap .* tenant-a was deleted/);
    t.deepEqual(place.lines('skip.txt').sort(), ['a1', 'a2', 'a3', 'b1', 'b2']);
  },
);

const HOURS = `import rainstorm

events = rainstorm.jsonl().timed('at', late='0s')

@events.aggregate(every='1h')
def count(event, n=0):
    return n + 1

events.run()
`;

kafkaTest('a deleted topic stops holding back the watermark', async (t, { client, url, place }) => {
  const seconds = { 'meter-a': [0], 'meter-b': [1, 7300] };
  for (const [topic, own] of Object.entries(seconds)) {
    await client.create(topic, 1);
    await client.produce(
      topic,
      own.map((s) => ({ value: `{"at":${1_800_000_000 + s}}` })),
    );
  }
  place.write('hours.py', HOURS);
  const source = `${url('meter-*')}?onGap=skip`;
  const running = follow(t, place, ['run', 'hours.py', source, '--follow', '--to', 'hours.jsonl']);
  for (const topic of Object.keys(seconds)) await untilNoLag(client, topic, 'rainstorm-hours');
  await client.call('delete', 'meter-a');
  await place.untilLines(1, 'hours.jsonl');
  await running.suspend();
  t.deepEqual(
    place.lines('hours.jsonl').map((line) => JSON.parse(line).count),
    [2],
  );
});
