/** Python jobs that keep the last record of a key which has moved. `key-order.test.ts` has the rules of the order. */
import { existsSync } from 'node:fs';
import { oneLine } from '../../helpers/one-line.ts';
import { until } from '../../helpers/poll.ts';
import { follow } from './jobs.ts';
import { kafkaTest } from './shared-broker.ts';

const START = Date.now();
const STEPS = ['process', 'builtin', 'function', 'arrival', 'join', 'timed'];

/** Version `n` of the row `id`. */
function version(id: number, n: number, partition: number, time = START + n) {
  return { key: `item-${id}`, value: JSON.stringify({ id, n }), partition, time };
}

/** Each partition has an old and a new version, so neither may be read before the other. */
const CROSSED = [version(0, 1, 0), version(1, 1, 1), version(0, 2, 1), version(1, 2, 0)];

const versionsIn = (lines: string[]): number[] => lines.map((line) => JSON.parse(line).n);

kafkaTest(
  'keep=last gets the newest message of a moved key after any step that passes the order on',
  async (t, { client, url, place }) => {
    for (const step of STEPS) {
      await client.create(`crossed-${step}`, 2);
      await client.produce(`crossed-${step}`, CROSSED);
    }
    place.write('ids.csv', 'id\n0\n1\n');
    const script = `import rainstorm
from rainstorm import agg

names = ${JSON.stringify(STEPS)}
streams = {name: rainstorm.jsonl('${url('crossed-')}' + name) for name in names}

@streams['process'].process(key='id')
def passed(row, seen=0):
    yield row
    return seen + 1

@streams['function'].aggregate(key='id')
def n(row, last=0):
    return row['n']

@streams['join'].join(rainstorm.csv('ids.csv'), key='id')
def joined(row, other):
    return row

streams['builtin'].aggregate({'n': agg.last('n')}, key='id')
streams['arrival'].timed(rainstorm.ARRIVAL)
streams['timed'].timed('n', late='1h', time_format='%s')
for name, stream in streams.items():
    stream.to(f'{name}.jsonl', keep='last', key='id')
rainstorm.run()
`;
    const stderr = await place.done(t, ['run', place.write('crossed.py', script)]);
    for (const name of STEPS) t.deepEqual(versionsIn(place.lines(`${name}.jsonl`)), [2, 2], name);
    t.notRegex(stderr, /warning/i);
  },
);

kafkaTest(
  'an as-of join by arrival gets the newest message of a key that moves behind an open transaction',
  async (t, { client, url, place }) => {
    await client.create('asof-prices', 2);
    await client.create('asof-orders', 1);
    await client.call('transact', 'pricing', 'asof-prices', [version(0, 1, 0)]);
    await client.produce('asof-prices', [version(1, 1, 1), version(0, 2, 1)]);
    const script = `import rainstorm
prices = rainstorm.jsonl('${url('asof-prices')}', follow=True)
prices.to('prices.jsonl')
prices.timed(rainstorm.ARRIVAL)
orders = rainstorm.jsonl('${url('asof-orders')}', follow=True).timed(rainstorm.ARRIVAL)

@orders.join(prices, key='id', latest=True)
def priced(order, price):
    return price

orders.to('priced.jsonl')
rainstorm.run()
`;
    follow(t, place, ['run', place.write('asof.py', script)]);
    const untilLines = (file: string, count: number) =>
      until(() => existsSync(place.path(file)) && place.lines(file).length >= count, {
        what: `${count} lines in ${file}`,
      });
    await untilLines('prices.jsonl', 1);
    await client.call('end', 'pricing', true);
    await untilLines('prices.jsonl', 3);
    await client.produce('asof-orders', [version(0, 3, 0)]);
    await untilLines('priced.jsonl', 1);
    t.deepEqual(versionsIn(place.lines('priced.jsonl')), [2]);
  },
);

kafkaTest(
  'an older message behind a timestamp that is too high is a dead letter, unless the order is accepted',
  async (t, { client, url, place }) => {
    await client.create('misdated', 2);
    const misdated = version(9, 1, 0, START + 600_000);
    await client.produce('misdated', [misdated, version(0, 1, 0), version(0, 2, 1)]);
    const run = (name: string, options: string) => {
      const script = `import rainstorm
rainstorm.jsonl('${url('misdated')}${options}').to('${name}.jsonl', keep='last', key='id')
rainstorm.run()
`;
      return place.run(['run', place.write(`${name}.py`, script)]);
    };
    const { code, stderr } = await run('ordered', '');
    t.deepEqual([code, versionsIn(place.lines('ordered.jsonl'))], [4, [2, 1]]);
    t.regex(oneLine(stderr), /key "item-0" may be outdated, .* no newer than one in partition 1/);
    t.is((await run('accepted', '?keyOrder=true')).code, 0);
    t.is((await run('unordered', '?keyOrder=false')).code, 0);
  },
);

kafkaTest(
  'an older message is also rejected after a restart',
  async (t, { client, url, place }) => {
    await client.create('restarted', 2);
    await client.produce('restarted', [version(0, 2, 1), version(1, 1, 0)]);
    const script = `import rainstorm
rows = rainstorm.jsonl('${url('restarted')}', follow=True)
rows.to('all.jsonl')
rows.to('sqlite:last.db/last', keep='last', key='id')
rainstorm.run()
`;
    const runUntil = async (count: number): Promise<string> => {
      const running = follow(t, place, ['run', place.write('restarted.py', script)]);
      const isDone = () =>
        existsSync(place.path('all.jsonl')) && place.lines('all.jsonl').length >= count;
      await until(isDone, { what: `${count} lines` });
      await running.suspend();
      return oneLine((await running.ended).stderr);
    };
    t.notRegex(await runUntil(2), /no newer/);
    await client.produce('restarted', [version(0, 1, 0), version(9, 3, 0)]);
    t.regex(await runUntil(3), /key "item-0" may be outdated, .* no newer than one in/);
    t.deepEqual(versionsIn(place.lines('all.jsonl')).toSorted(), [1, 2, 3]);
  },
);

kafkaTest(
  'a tombstone that keep=last cannot apply is a dead letter, unless it is to be skipped',
  async (t, { client, url, place }) => {
    await client.create('buried', 1);
    await client.produce('buried', [version(0, 1, 0), { key: 'item-0', value: null }]);
    const load = (name: string, options: string) => {
      const sink = `sqlite:${name}.db/rows?keep=last&keyBy=id`;
      return place.run(['sql', `FROM '${url('buried')}${options}'`, '--name', name, '-o', sink]);
    };
    t.is((await load('plain', '')).code, 4);
    const letters = await place.list<{ offset: string }[]>('dlq', 'show', 'plain');
    t.deepEqual(
      letters.map(({ offset }) => offset),
      ['buried/0@1'],
    );
    t.not((await place.run(['dlq', 'retry', 'plain'])).code, 0, 'a retry cannot apply it either');
    t.is((await load('skipping', '?deletes=skip')).code, 0);
    const counts = `SELECT id, count(*) AS n FROM '${url('buried')}' GROUP BY id`;
    await place.done(t, ['sql', counts, '-o', 'sqlite:counts.db/rows?keep=last']);
  },
);
