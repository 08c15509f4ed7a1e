/** A backlog that the readers of a source fetch themselves. */
import { existsSync } from 'node:fs';
import type { PartitionRange } from '../../../src/connectors/kafka/source/partition-range.ts';
import { walFileName } from '../../../src/job/index.ts';
import type { RangeReply } from '../../../src/worker/tasks/range-inputs.ts';
import { command } from '../../cli/helpers.ts';
import { range } from '../../e2e/helpers/place.ts';
import { asking } from '../../fixtures/format-4/checks.ts';
import { oneLine } from '../../helpers/one-line.ts';
import { until } from '../../helpers/poll.ts';
import { startRainstorm } from '../../helpers/processes.ts';
import { RangedTopic, type WholeRead } from './ranged-topic.ts';
import { type Client, freePorts, type Sent } from './servers.ts';
import { kafkaTest } from './shared-broker.ts';

const PADDING = 'x'.repeat(900);
const SMALL_BATCHES = { 'batch.size': 50_000 };

const PER_PARTITION = 20_000;
/** The reader of every such message of partition 1 waits until the test lets it go on. */
const HELD_EVERY = 2500;

/** Emits `[partition, previous, n]` for the last message of a partition, and for any that does not follow the previous. */
function jumpsScript(folder: string): string {
  return `import os
import time

import rainstorm

messages = rainstorm.jsonl()

@messages.transform
def hold(message):
    n = message['n']
    if message['partition'] == 1 and n > 0 and n % ${HELD_EVERY} == 0:
        open(f'${folder}/held-{n}', 'w').close()
        while not any(os.path.exists(f'${folder}/released{which}') for which in ('', f'-{n}')):
            time.sleep(0.05)
    return {'partition': message['partition'], 'n': n}

@messages.process(key='partition')
def jumps(message, last=-1):
    if message['n'] != last + 1 or message['n'] == ${PER_PARTITION - 1}:
        yield [message['partition'], last, message['n']]
    return message['n']

messages.run()
`;
}

/** Whether the log of a source task has a range of partition 1 with this offset. */
function hasRangeWith(log: string, offset: number): boolean {
  const ranges = log.matchAll(/"index":1,"leaderEpoch":\d+,"spans":\[(\d+),(\d+)\]/g);
  return [...ranges].some(([, from, count]) => +from <= offset && offset < +from + +count);
}

/** Of about 1 kB each, in two partitions. Some are tombstones, and some are not JSON. */
function messages(from: number, to: number): Sent[] {
  return range(from, to).map((n) => {
    const partition = n % 2;
    if (n % 701 === 0) return { value: null, partition };
    return { value: n % 503 === 0 ? `{"cut${n}` : `{"n":${n},"pad":"${PADDING}"}`, partition };
  });
}

/** All that must not depend on the route. Partitions may interleave in any way. */
function outcomeOf({ records, rejected, position }: WholeRead): object {
  const byPartition = Object.groupBy(records, ({ offset = '' }) => offset.split('@')[0]);
  const lines = Object.keys(byPartition)
    .sort()
    .flatMap((name) => byPartition[name]?.map(({ offset, value }) => `${offset} ${value}`));
  const areNumbered = records.every(({ number }, i) => number === i);
  return { lines: lines.join('\n'), areNumbered, rejected: rejected.toSorted(), position };
}

/** The numbers at offsets 0 to 5 of a new topic, in two batches. */
async function sixMessages(client: Client, topic: string): Promise<void> {
  await client.create(topic, 1);
  for (const batch of [range(0, 3), range(3, 6)]) {
    const sent = batch.map((n) => ({ value: `${n}`, partition: 0 }));
    await client.produce(topic, sent);
  }
}

function altered(reply: RangeReply, count: number, changes: Partial<PartitionRange>): RangeReply {
  return { ...reply, count, range: { ...reply.range, ...changes } };
}

kafkaTest(
  'ranges give the same records, numbers, dead letters and position as bytes',
  async (t, { client, url }) => {
    const name = 'ranges-compared';
    await client.create(name, 2);
    await client.produce(name, messages(0, 3000), SMALL_BATCHES);
    for (const [from, isCommitted] of [
      [3000, false],
      [4500, true],
      [6000, false],
    ] as const) {
      await client.call('transact', name, name, messages(from, from + 1500));
      await client.call('end', name, isCommitted);
    }
    await client.produce(name, messages(7500, 13_000), { 'compression.type': 'zstd' });
    await client.produce(name, messages(13_000, 15_000), SMALL_BATCHES);
    await client.call('wait_for_markers', name);
    const topic = await RangedTopic.open(t, url(name));
    const timed = await RangedTopic.open(t, url(name), { splits: { ticks: false } });
    await client.produce(name, messages(15_000, 15_100)); // after the end of a bounded read

    const bytes = await (await topic.source([]))();
    t.is(bytes.records.length + bytes.rejected.length, 12_000 - 18);
    const kept = await (await topic.source([topic.reader(), topic.reader()]))();
    t.deepEqual(outcomeOf(kept), outcomeOf(bytes));
    t.true(kept.loggedBytes < bytes.loggedBytes / 3, `${kept.loggedBytes} bytes were logged`);
    const reread = await (await topic.source([topic.reader()], topic.reader()))();
    t.deepEqual(outcomeOf(reread), outcomeOf(bytes));
    t.true(reread.ranges > 0);
    const afterFailures = await (await topic.source([null]))();
    t.deepEqual(outcomeOf(afterFailures), outcomeOf(bytes));
    const bySplits = await (await timed.source([timed.reader()]))();
    t.deepEqual(outcomeOf(bySplits), outcomeOf(bytes));
    t.true(bySplits.ranges > 0);
    t.true(bySplits.records.every(({ offset, split }) => offset?.startsWith(`${split}@`)));
    t.deepEqual(topic.warnings, []);
  },
);

kafkaTest('ranges end with the backlog, and return with the next', async (t, { client, url }) => {
  const name = 'ranges-followed';
  const send = (count: number): Promise<void> => {
    const sent = range(0, count).map(() => ({ value: `"${PADDING}"`, partition: 0 }));
    return client.produce(name, sent, SMALL_BATCHES);
  };
  await client.create(name, 1);
  await send(3000);
  const topic = await RangedTopic.open(t, url(name), { follow: true });
  let requests = 0;
  const read = await topic.source([topic.reader({}, async () => requests++)]);
  t.true((await read(3000)).ranges > 0);
  const requestsForBacklog = requests;
  await send(3);
  await read(3);
  t.is(requests, requestsForBacklog);
  await send(5000);
  t.true((await read(5000)).ranges > 0);
});

kafkaTest(
  'ranges for event time wait until new partitions are known',
  async (t, { client, url }) => {
    const name = 'ranges-grown';
    await client.create(name, 1);
    const sent = range(0, 3000).map(() => ({ value: `"${PADDING}"`, partition: 0 }));
    await client.produce(name, sent, SMALL_BATCHES);
    const topic = await RangedTopic.open(t, url(name), { follow: true, splits: { ticks: false } });
    let grown: Promise<void> | undefined;
    const reader = topic.reader({}, () => (grown ??= client.call('grow', name, 2)));
    const read = await topic.source([reader]);
    let step = await read(1);
    while (step.ranges === 0) step = await read(1);
    t.like(step.position, { offsets: { 1: 0 } });
  },
);

kafkaTest(
  'ranges that are read again lose deleted messages only as a gap, and shift no record',
  async (t, { client, url }) => {
    const name = 'ranges-deleted';
    await sixMessages(client, name);
    const topic = await RangedTopic.open(t, url(name));
    const reply = await topic.rangeFrom(1);
    t.deepEqual(await topic.reread(reply, { committed: 3 }), ['4 #103 4', '5 #104 5']);

    await client.call('truncate', name, 0, 4);
    t.deepEqual(await topic.reread(reply, { committed: 3 }), ['4 #103 4', '5 #104 5']);
    t.deepEqual(topic.warnings, []);
    const gap = /offsets 2 to 3 of partition 0 of ranges-deleted were deleted/;
    await t.throwsAsync(topic.reread(reply, { committed: 1 }), { message: gap });
    const skipped = await topic.reread(reply, { committed: 1, skipsGaps: true });
    t.deepEqual(skipped, ['3 lost 2', '4 #103 4', '5 #104 5']);
    t.regex(topic.warnings[0], gap);

    await client.call('delete', name);
    await sixMessages(client, name);
    await t.throwsAsync(topic.reread(reply), { message: /was deleted and created again/ });
    t.deepEqual(await topic.reread(reply, { skipsGaps: true }), ['5 lost 5']);
  },
);

kafkaTest(
  'ranges that are read again tell compaction from other changes',
  async (t, { client, url }) => {
    const name = 'ranges-changed';
    await sixMessages(client, name);
    // Like a compacted offset, that of a transaction marker has no message.
    await client.call('transact', name, name, [{ value: '6', partition: 0 }]);
    await client.call('end', name, true);
    await client.call('wait_for_markers', name);
    await client.produce(
      name,
      ['8', '{'].map((value) => ({ value, partition: 0 })),
    );
    const topic = await RangedTopic.open(t, url(name));
    const reply = await topic.rangeFrom(6);
    t.like(reply, { count: 2, range: { spans: [6, 1, 1, 1] }, report: { next: 10 } });

    const compacted = altered(reply, 3, { spans: [6, 3] });
    t.deepEqual(await topic.reread(compacted), ['1 #100 6', '2 lost 1', '3 #102 8']);
    t.regex(topic.warnings[0], /compaction removed 1 of the messages at offsets 6 to 8/);
    const gaps = [
      [altered(reply, 2, { crc: 1 }), /offsets 6 to 8 .* were replaced/],
      [altered(reply, 2, { spans: [8, 2] }), /offsets 9 to 9 .* became undecodable/],
      [altered(reply, 3, { spans: [8, 1, 1, 2] }), /offsets 10 to 11 .* were truncated/],
    ] as const;
    for (const [changed, message] of gaps) await t.throwsAsync(topic.reread(changed), { message });
  },
);

kafkaTest(
  'ranges survive the kill of their readers, and lose only what was deleted meanwhile',
  async (t, { client, url, place }) => {
    const name = 'ranges-killed';
    await client.create(name, 2);
    const sent = range(0, 2 * PER_PARTITION).map((i) => {
      const [partition, n] = [i % 2, Math.floor(i / 2)];
      return { value: JSON.stringify({ partition, n, pad: PADDING.slice(0, 200) }), partition };
    });
    await client.produce(name, sent, SMALL_BATCHES);
    place.write('jumps.py', jumpsScript(place.dir));
    const [port] = await freePorts(1);
    const startNode = async () => {
      const words = ['node', '--bind', '127.0.0.1', '--port', `${port}`, '--data', 'node'];
      const node = startRainstorm(t, words, { cwd: place.dir, deadlineMs: 500_000 });
      await node.untilStderr(/listening on/);
      return node;
    };
    const run = (words: string[]) => command(place.dir, [...words, '--data', 'node']);
    const ask = asking(t, run);
    const first = await startNode();
    const source = `${url(name)}?onGap=skip`;
    await ask('run', '--detach', '--tasks', '2', 'jumps.py', source, '-o', 'hydfs:jumps.jsonl');
    const [{ job }] = JSON.parse(await ask('jobs', '--json'));
    const sourceLog = walFileName({ job, stage: 0, index: 0 });
    // When ranges begin depends on how fast the readers are, and a message that came as bytes cannot be lost.
    let held = HELD_EVERY;
    for (; ; held += HELD_EVERY) {
      t.true(held < PER_PARTITION, 'a held message has come in a range');
      const what = `the reader of message ${held}`;
      await until(() => existsSync(place.path(`held-${held}`)), { what, deadlineMs: 200_000 });
      if (hasRangeWith(await ask('fs', 'cat', sourceLog), held)) break;
      place.write(`released-${held}`, '');
    }
    await first.kill('SIGKILL');

    const kept = held + 1;
    await client.call('truncate', name, 1, kept);
    place.write('released', '');
    await startNode();
    const { code, stderr } = await run(['attach', 'jumps']);
    t.is(code, 0, stderr);
    t.regex(oneLine(stderr), /partition 1 of \S+ were deleted before a restarted task/);
    const lines = (await ask('fs', 'cat', 'jumps.jsonl')).trim().split('\n');
    const [whole, ...jumps] = lines
      .map((line): number[] => JSON.parse(line))
      .sort((a, b) => a[0] - b[0] || a[2] - b[2]);
    const last = [PER_PARTITION - 2, PER_PARTITION - 1];
    t.deepEqual(
      [whole, jumps.pop()],
      [
        [0, ...last],
        [1, ...last],
      ],
    );
    // The other reader may have had an earlier range too, with committed ones between the two.
    t.like(jumps.at(-1), { 2: kept });
    for (const [, before, after] of jumps) {
      t.true(before < after, 'no message comes twice');
      t.regex(oneLine(stderr), new RegExp(`offsets ${before + 1} to \\d+ of partition 1`));
      t.regex(oneLine(stderr), new RegExp(`offsets \\d+ to ${after - 1} of partition 1`));
    }
    const missing = jumps.reduce((sum, [, before, after]) => sum + after - before - 1, 0);
    t.like(JSON.parse(await ask('jobs', '--json')), { 0: { lost: missing } });
    t.regex(stderr, /lost at the source +\d/);
    await ask('verify', 'jumps');
    t.regex(await ask('trace', 'jumps', `${url(name)}:25000`), /went to .*\[[01]\]/);
  },
);
