/** The partitions and offsets of records that fail in a query or a Python step. */
import type { Place } from '../../e2e/helpers/place.ts';
import { follow, lettersOf, untilRead } from './jobs.ts';
import type { Sent } from './servers.ts';
import { kafkaTest } from './shared-broker.ts';

const event = (partition: number, id: number, amount: string): Sent => ({
  partition,
  value: JSON.stringify({ id, amount, unit: 'eur', ts: `2026-03-01T10:00:0${id}Z` }),
});

const EVENTS: Sent[] = [
  event(0, 1, '5 '),
  { partition: 0, value: null },
  event(0, 2, '$7'),
  event(1, 3, '1'),
  event(1, 2, '$7'),
  event(1, 4, '2'),
  event(1, 5, 'free'),
];

async function offsets(place: Place, job: string, count: number): Promise<string[]> {
  const letters = await untilRead(() => lettersOf(place, job), count);
  return letters.map(({ offset = '' }) => offset).sort();
}

kafkaTest(
  'a row that fails after deduplication and a lookup has its offset, also when it fails again',
  async (t, { client, url, place }) => {
    await client.create('paid', 2);
    await client.produce('paid', EVENTS);
    place.write('rates.csv', 'unit,rate\neur,100\n');
    const write = (amount: string): string =>
      place.write(
        'q.sql',
        `CREATE VIEW once AS FROM '${url('paid')}' QUALIFY row_number() OVER (PARTITION BY id) = 1;
        COPY (SELECT ${amount}::INT * rate AS cents FROM once JOIN lookup('rates.csv') USING (unit)) TO 'cents.jsonl';`,
      );
    write('amount');
    follow(t, place, ['run', 'q.sql', '--follow', '--types', 'amount=VARCHAR']);
    await place.untilLines(3, 'cents.jsonl');
    const failed = ['paid/0@2', 'paid/1@1', 'paid/1@3'];
    t.deepEqual(await offsets(place, 'q', 3), failed);
    t.regex((await place.run(['dlq', 'ls', 'q'])).stdout, /paid\/1@3: .*free/);

    write("ltrim(amount, '$')");
    await place.done(t, ['update', 'q', '--from-now']);
    await place.done(t, ['dlq', 'retry', 'q']);
    t.deepEqual(await offsets(place, 'q', 4), [...failed, 'paid/1@3']);
    await place.untilLines(4, 'cents.jsonl');
    const cents = place.lines('cents.jsonl').map((line) => JSON.parse(line).cents);
    t.deepEqual(cents.sort(), [100, 200, 500, 700]);
  },
);

kafkaTest(
  'a record that fails in a Python step has its offset',
  async (t, { client, url, place }) => {
    await client.create('spent', 2);
    await client.produce('spent', EVENTS);
    place.write(
      'job.py',
      `import rainstorm
events = rainstorm.jsonl('${url('spent')}')
events.transform(lambda event: int(event['amount']))
events.run()`,
    );
    await place.doneWithLetters(t, ['run', 'job.py']);
    t.deepEqual(await offsets(place, 'job', 3), ['spent/0@2', 'spent/1@1', 'spent/1@3']);
  },
);
