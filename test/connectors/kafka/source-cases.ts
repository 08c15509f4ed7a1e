/** Jobs that read what confluent-kafka has written. */
import { rmSync, statSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { kafkaSource } from '../../../src/connectors/kafka/kafka-connector.ts';
import type { SourceOptions } from '../../../src/connectors/source.ts';
import { silentLog, systemClock } from '../../../src/core/index.ts';
import { parseJobFile, planJob, type SourceSpec } from '../../../src/job/index.ts';
import { serviceHere } from '../../../src/node/index.ts';
import { metricsText } from '../../../src/page/metrics.ts';
import { range } from '../../e2e/helpers/place.ts';
import { whyNoBrowser } from '../../helpers/browser.ts';
import { oneLine } from '../../helpers/one-line.ts';
import { until } from '../../helpers/poll.ts';
import { rainstorm, startRainstorm } from '../../helpers/processes.ts';
import { answers, openRun, sees } from '../../page/open-page.ts';
import { copyJob, follow, lettersOf, readAll, untilNoLag } from './jobs.ts';
import { RangedTopic } from './ranged-topic.ts';
import type { Sent } from './servers.ts';
import { kafkaTest } from './shared-broker.ts';

const valued = (...values: string[]): Sent[] => values.map((value) => ({ value, partition: 0 }));

kafkaTest('every codec is read, and each partition in order', async (t, { client, url, place }) => {
  await client.create('codecs-in', 3);
  for (const codec of ['none', 'gzip', 'snappy', 'lz4', 'zstd']) {
    const messages = range(0, 3000).map((i) => ({
      value: `${i % 3} ${codec} ${i} ${'ab'.repeat(i % 1500)}`,
      partition: i % 3,
    }));
    await client.produce('codecs-in', messages, { 'compression.type': codec });
  }
  const lines = await readAll(t, place, 'codecs', { url: url('codecs-in') });
  t.is(lines.length, 15_000);
  const byPartition = lines.toSorted((a, b) => Number(a[0]) - Number(b[0]));
  t.deepEqual(byPartition, await client.values('codecs-in'));
});

kafkaTest(
  'a bounded read sees only committed messages, and ends behind markers',
  async (t, { client, url, place }) => {
    await client.create('transactions', 3);
    const write = (name: string, value: string, partition = 0): Promise<void> =>
      client.call('transact', name, 'transactions', [{ value, partition }]);
    await write('a', 'aborted 1');
    await write('b', 'committed 1');
    await client.produce('transactions', valued('plain'));
    await write('a', 'aborted 2');
    await write('a', 'aborted 3', 1);
    await client.call('end', 'a', false);
    await write('b', 'committed 2');
    await client.call('end', 'b', true);
    await write('a', 'committed 3');
    await client.call('end', 'a', true);
    await client.call('wait_for_markers', 'transactions');
    const lines = await readAll(t, place, 'committed', { url: url('transactions') });
    t.deepEqual(lines, ['committed 1', 'plain', 'committed 2', 'committed 3']);
    t.deepEqual(await client.call('lag', 'transactions', 'rainstorm-committed'), [0, 0, 0]);
  },
);

kafkaTest(
  'a bounded read waits for an open transaction, says so, and fails at the retry limit',
  async (t, { client, url, place }) => {
    await client.create('held', 1);
    await client.produce('held', valued('before'));
    await client.call('transact', 'slow', 'held', valued('inside'));
    await client.produce('held', valued('after'));
    const job = copyJob(place, 'held', { url: url('held') });
    const reason = /still open at offset 1 of partition 0 of held/;
    const env = { RAINSTORM_RETRY_LIMIT: '1s' };
    const stalled = await rainstorm(t, job, { cwd: place.dir, env });
    t.is(stalled.code, 1);
    t.regex(oneLine(stalled.stderr), reason);

    const running = follow(t, place, job);
    await until(() => reason.test(oneLine(running.stderr())), { what: 'the reason for waiting' });
    await client.produce('held', valued('after submission'));
    await client.call('end', 'slow', true);
    t.is((await running.ended).code, 0);
    t.deepEqual(place.lines('held.txt'), ['before', 'inside', 'after']);
  },
);

kafkaTest(
  'a topic is read from a time, from a group or from its end',
  async (t, { client, url, place }) => {
    await client.create('starts', 2);
    const time = Date.parse('2020-01-01T00:00:00Z');
    // One batch, so that the start lies inside it.
    const messages = range(0, 4).map((i) => ({
      value: `${i}`,
      partition: 0,
      time: time + 1000 * i,
    }));
    await client.produce('starts', [...messages, { value: 'old', partition: 1, time }], {
      'linger.ms': 1000,
    });
    const from = (name: string, start: string): Promise<string[]> =>
      readAll(t, place, name, { url: url('starts'), start });
    t.deepEqual(await from('time', '2020-01-01T01:00:02+01:00'), ['2', '3']);
    t.deepEqual(await from('future', '2999-01-01'), []);
    await client.produce('starts', valued('4'));
    t.deepEqual(await from('group', 'group:rainstorm-time'), ['4']);
    const unknown = await place.run(
      copyJob(place, 'typo', { url: url('starts'), start: 'group:typo' }),
    );
    t.regex(unknown.stderr, /the group typo has no offsets for this topic/);

    const running = follow(
      t,
      place,
      copyJob(place, 'latest', { url: url('starts'), start: 'latest', follow: true }),
    );
    await untilNoLag(client, 'starts', 'rainstorm-latest');
    await client.produce('starts', valued('5'));
    await place.untilLines(1, 'latest.txt');
    await running.suspend();
    t.deepEqual(place.lines('latest.txt'), ['5']);
  },
);

kafkaTest('the consumer lag of a stalled job keeps growing', async (t, { client, url, place }) => {
  await client.create('stalled', 1);
  const large = range(0, 300).map(() => ({ value: 'x'.repeat(10_000), partition: 0 }));
  await client.produce('stalled', large);
  // At this rate the reader's buffer stays full, so it stops fetching.
  const source = { url: url('stalled'), follow: true, rate: 0.01 };
  follow(t, place, copyJob(place, 'stalled', source));
  const untilLag = (total: number): Promise<unknown> => {
    const hasLag = async (): Promise<boolean> => {
      const service = serviceHere(place.path('.rainstorm'));
      const text = service === null ? '' : await metricsText({ service, cluster: null, name: '' });
      const [, lag] = /_consumer_lag_records\{job="stalled"\} (\d+)/.exec(text) ?? [];
      return Number(lag) > total - 10 && Number(lag) <= total;
    };
    return until(hasLag, { what: `a lag of about ${total}` });
  };
  await untilLag(300);
  await client.produce('stalled', valued(...range(0, 500).map(String)));
  await untilLag(800);
  t.pass();
});

kafkaTest(
  'the web UI shows the consumer lag of a stalled job',
  async (t, { client, url, place }) => {
    await client.create('watched', 1);
    const large = range(0, 300).map(() => ({ value: 'x'.repeat(10_000), partition: 0 }));
    await client.produce('watched', large);
    follow(t, place, copyJob(place, 'watched', { url: url('watched'), follow: true, rate: 0.01 }));
    const page = await openRun(t, place);
    await sees(page, /^consumer lag (29\d|300)$/);
    await answers(
      page,
      'Is it keeping up',
      /No, watched is behind.*; (29\d|300) records to process/,
    );
    t.pass();
  },
  whyNoBrowser(),
);

kafkaTest(
  'a followed topic is read with its new partitions, and resumes where it stopped',
  async (t, { client, url, place }) => {
    await client.create('growing', 1);
    await client.produce('growing', valued('a'));
    const job = copyJob(place, 'grow', { url: url('growing'), follow: true, group: 'shown' });
    const first = follow(t, place, job);
    await place.untilLines(1, 'grow.txt');
    await client.call('grow', 'growing', 2);
    await client.call('transact', 'growing', 'growing', [{ value: 'b', partition: 1 }]);
    await client.call('end', 'growing', true);
    await place.untilLines(2, 'grow.txt');
    await untilNoLag(client, 'growing', 'shown');
    await first.suspend();

    await client.call('grow', 'growing', 3);
    await client.produce(
      'growing',
      ['c', 'd', 'e'].map((value, partition) => ({ value, partition })),
    );
    t.deepEqual(await client.call('lag', 'growing', 'shown'), [1, 1, null]);
    const second = follow(t, place, job);
    await place.untilLines(5, 'grow.txt');
    await untilNoLag(client, 'growing', 'shown');
    await second.suspend();
    t.deepEqual(place.lines('grow.txt').sort(), ['a', 'b', 'c', 'd', 'e']);
  },
);

kafkaTest(
  'messages that were deleted unread, or a new topic of the same name, fail the job',
  async (t, { client, url, place }) => {
    await client.create('gaps', 1);
    await client.produce('gaps', valued('0'));
    const jobOf = (name: string, options = {}): string[] =>
      copyJob(place, name, { url: url('gaps'), follow: true, ...options });
    const readUntil = async (name: string, lines: number, options = {}): Promise<string> => {
      const running = follow(t, place, jobOf(name, options));
      await place.untilLines(lines, `${name}.txt`);
      await untilNoLag(client, 'gaps', `rainstorm-${name}`);
      await running.suspend();
      return oneLine(running.stderr());
    };
    await readUntil('gap', 1);
    await readUntil('skip', 1, { onGap: 'skip' });
    await client.produce('gaps', valued('1', '2', '3'));
    await client.call('truncate', 'gaps', 0, 3);
    const refused = await place.run(jobOf('gap'));
    t.is(refused.code, 1);
    t.regex(refused.stderr, /offsets 1 to 2 of partition 0 were deleted before they were read/);
    t.regex(
      await readUntil('skip', 2, { onGap: 'skip' }),
      /the job has skipped a gap in .*: offsets 1 to 2 of partition 0 were deleted/,
    );
    t.deepEqual(place.lines('skip.txt'), ['0', '3']);
    await place.done(t, ['stop', 'skip']);
    t.like(await place.list('status', 'skip'), { lost: 2 });
    const env = { RAINSTORM_KAFKA_ON_GAP: 'skip' };
    const resumed = startRainstorm(t, jobOf('gap'), { cwd: place.dir, env });
    await place.untilLines(2, 'gap.txt');
    await resumed.kill('SIGKILL');
    t.deepEqual(place.lines('gap.txt'), ['0', '3']);

    await client.call('delete', 'gaps');
    await client.create('gaps', 1);
    await client.produce('gaps', valued(...'abcdef'));
    const replaced = await place.run(jobOf('gap'));
    t.is(replaced.code, 1);
    t.regex(replaced.stderr, /the topic gaps was deleted and created again/);
    t.deepEqual(place.lines('gap.txt'), ['0', '3']);
  },
);

kafkaTest(
  'a truncated partition is noticed although new messages have taken its offsets',
  async (t, { broker, client, url, place }) => {
    await client.create('cut', 1);
    await client.create('whole', 1);
    await client.produce('cut', valued('kept'));
    await client.produce('whole', valued('1'));
    const segment = join(broker.dir, 'data', 'cut-0', `${'0'.repeat(20)}.log`);
    const { size } = statSync(segment);
    await client.produce('cut', valued('lost 1', 'lost 2'));
    const ranges = await RangedTopic.open(t, url('cut'), { format: 'lines' });
    const range = await ranges.rangeFrom(0);
    const jobOf = (name: string): string[] =>
      copyJob(place, name, { url: url(name), follow: true });
    const first = follow(t, place, jobOf('cut'));
    await place.untilLines(3, 'cut.txt');
    await first.suspend();
    const unharmed = follow(t, place, jobOf('whole'));
    await place.untilLines(1, 'whole.txt');

    await broker.shutDown();
    truncateSync(segment, size);
    rmSync(join(broker.dir, 'data', '.kafka_cleanshutdown'));
    await broker.start();
    await client.produce('cut', valued('new 1', 'new 2', 'new 3'));
    await client.produce('whole', valued('2'));
    await place.untilLines(2, 'whole.txt');
    await unharmed.suspend();

    await t.throwsAsync(ranges.reread(range), {
      message: /offsets 1 to 2 of partition 0 of cut were truncated/,
    });
    const refused = await rainstorm(t, jobOf('cut'), { cwd: place.dir });
    t.is(refused.code, 1);
    t.regex(refused.stderr, /partition 0 of cut was truncated: the broker lost offsets 1 to 2 /);
    const env = { RAINSTORM_KAFKA_ON_GAP: 'skip' };
    const resumed = startRainstorm(t, jobOf('cut'), { cwd: place.dir, env });
    await place.untilLines(6, 'cut.txt');
    const isReported = (): boolean =>
      /skipped a gap .* was truncated/.test(oneLine(resumed.stderr()));
    await until(isReported, { what: 'the warning' });
    await resumed.kill('SIGKILL');
    t.deepEqual(place.lines('cut.txt'), ['kept', 'lost 1', 'lost 2', 'new 1', 'new 2', 'new 3']);
  },
);

kafkaTest(
  'a position without leader epochs, or with those of another cluster, is resumed',
  async (t, { client, url }) => {
    await client.create('moved', 1);
    await client.produce('moved', valued('a', 'b'));
    const context = {
      ...{ url: url('moved'), options: {}, spec: {} as SourceSpec, id: 'id', jobName: 'moved' },
      ...{ baseDir: '/', env: {}, clock: systemClock, log: silentLog, note: () => {} },
      signal: new AbortController().signal,
    };
    // Earlier releases stored no epochs at submission either.
    const { epochs: _, ...checked } = await kafkaSource.check(context);
    const job = `sources: [{ file: in }]
stages: [{ name: same, type: transform, run: identity }]
sink: { file: out }`;
    const plan = planJob('j', parseJobFile(job, 'job.yaml', '/'));
    const unread = async (position: object, ends = [2]): Promise<number | undefined> => {
      const from = { offsets: [1], records: 1, bytes: 2, ...position };
      const task: Partial<SourceOptions> = { plan, index: 0, from, until: null, arrived: () => {} };
      const source = await kafkaSource.open(
        { ...context, checked: { ...checked, ends } },
        task as SourceOptions,
      );
      t.teardown(() => source.close());
      return source.unreadRecords?.();
    };
    t.is(await unread({}), 1);
    t.is(await unread({ epochs: [7], cluster: 'another' }), 1);
    await t.throwsAsync(unread({ epochs: [7], cluster: checked.cluster.id }), {
      message: /has leader epoch 0, but had 7 before/,
    });
    await t.throwsAsync(unread({}, [5]), {
      message: /lost offsets 2 to 4 before the job had read/,
    });
  },
);

kafkaTest(
  'a message that is not one record becomes a dead letter with its offset',
  async (t, { client, url, place }) => {
    await client.create('mixed', 1);
    const values = [
      '{"a":\r\n 12345678901234567890}',
      '{"cut": [',
      null,
      '7\n',
      'two\nlines',
      '{"b": 1}',
    ];
    await client.produce(
      'mixed',
      values.map((value) => ({ value })),
    );
    const read = async (format: string): Promise<string[][]> => {
      await place.run(copyJob(place, format, { url: url('mixed'), format }));
      const letters = await lettersOf(place, format);
      return [place.lines(`${format}.txt`), letters.map(({ id, value }) => `${id} ${value}`)];
    };
    t.deepEqual(await read('json'), [
      ['{"a":   12345678901234567890}', '7 ', '{"b": 1}'],
      ['mixed/0@1 {"cut": [', 'mixed/0@4 two\nlines'],
    ]);
    t.deepEqual(await read('lines'), [
      ['{"cut": [', '7', '{"b": 1}'],
      [`mixed/0@0 ${values[0]}`, 'mixed/0@4 two\nlines'],
    ]);
  },
);

kafkaTest(
  "an envelope has the broker's time if the topic uses log append time",
  async (t, { client, url, place }) => {
    await client.create('stamped', 1, { 'message.timestamp.type': 'LogAppendTime' });
    await client.produce(
      'stamped',
      [1000, 9000].map((time) => ({ value: 'v', time })),
    );
    const lines = await readAll(t, place, 'stamped', { url: url('stamped'), envelope: true });
    const times = (await client.consume('stamped')).map(({ time }) => time);
    t.true(times[0] > 9000);
    t.deepEqual(
      lines.map((line) => Date.parse(JSON.parse(line).time)),
      times,
    );
  },
);
