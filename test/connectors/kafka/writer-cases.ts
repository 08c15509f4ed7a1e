/** On a cluster, each task of the writing stage delivers its own results to a topic. */
import { assignments } from '../../helpers/assignments.ts';
import { oneLine } from '../../helpers/one-line.ts';
import { startCluster } from '../one-node.ts';
import { untilNoLag, untilRead } from './jobs.ts';
import { kafkaTest } from './shared-broker.ts';

const USERS = 24;
const ROUND = 10 * USERS;
/** With this, the code no longer shows that a result keeps the key of its order. */
const UNPROVEN = "int(order['user'])";

/** It numbers the orders of each user. The topic rejects the result of an order with a long note. */
function script(source: string, sink: string, { user = "order['user']", more = '' } = {}): string {
  return `import rainstorm

def running(order, n=0):
    yield {'user': ${user}, 'n': n + 1, 'note': order['note']}
    return n + 1

numbered = rainstorm.jsonl('${source}', follow=True)
numbered.process(running, key='user')
numbered.to('${sink}')
${more}
rainstorm.run()
`;
}

kafkaTest(
  'each task delivers its keys in order, through a rescale, kills and edits',
  async (t, kafka) => {
    const { client, place, url } = kafka;
    await client.create('writers-in', 1);
    await client.create('writers-out', 2, { 'max.message.bytes': '20000' });
    await client.create('writers-copy', 1);
    const [source, sink] = [url('writers-in'), `${url('writers-out')}?keyBy=user`];
    const stages = [{ name: 'number', type: 'aggregate', run: 'number.py', tasks: 2, tasksMax: 3 }];
    place.write('number.py', script(source, sink));
    place.write('writers.json', JSON.stringify({ name: 'writers', stages }));
    let sent = 0;
    const send = (count: number, note = ''): Promise<void> => {
      const orders = Array.from({ length: count }, () => ({ user: sent++ % USERS, note }));
      return client.produce(
        'writers-in',
        orders.map((order) => ({ value: JSON.stringify(order) })),
      );
    };
    const delivered = () => untilRead(() => client.consume('writers-out'), sent);
    const cluster = await startCluster(t, place);
    try {
      await send(ROUND);
      await cluster.done('run', 'writers.json', '--detach');
      await delivered();
      await Promise.all([send(ROUND), cluster.done('scale', 'writers', 'number', '3')]);
      await send(ROUND);
      await cluster.crash();
      await delivered();
      await send(ROUND);
      await untilNoLag(client, 'writers-in', 'rainstorm-writers');
      t.is(
        (await client.finalValues('writers-out')).length,
        sent,
        'the group waits for all writers',
      );
      const [{ job }] = await cluster.list<{ job: string }[]>('jobs');
      const keys = new Set((await client.consume('rainstorm-progress')).map(({ key }) => key));
      for (const writer of ['k0', 'k0w1', 'k0w2'])
        t.true(keys.has(`${job}_${writer}/delivered`), writer);

      await send(USERS, 'x'.repeat(30_000));
      const letters = await untilRead(
        () => cluster.list<{ task: number }[]>('dlq', 'show', 'writers'),
        USERS,
      );
      t.deepEqual([...new Set(letters.map(({ task }) => task))].sort(), [0, 1, 2]);
      await client.call('configure', 'writers-out', 'max.message.bytes', '1000000');
      place.write('number.py', script(source, sink, { user: UNPROVEN }));
      const refused = await cluster.run('dlq', 'retry', 'writers');
      t.regex(oneLine(refused.stderr), /allows only one, .* `rainstorm savepoint`/);
      place.write('number.py', script(source, sink));
      await cluster.done('dlq', 'retry', 'writers');
      await delivered();

      await Promise.all([send(ROUND), cluster.done('scale', 'writers', 'number', '2')]);
      await cluster.done('savepoint', 'writers', 'saved');
      place.write('number.py', script(source, sink, { user: UNPROVEN }));
      const unordered = await cluster.run('update', 'writers');
      t.regex(oneLine(unordered.stderr), /would now be .*order-writers-out/);
      const more = `numbered.to('${url('writers-copy')}')`;
      place.write('number.py', script(source, sink, { more }));
      await Promise.all([send(ROUND), cluster.done('update', 'writers', '--from-now')]);
      await cluster.crash();
      await send(ROUND);
      await delivered();
      await cluster.done('stop', 'writers');
      await cluster.done('verify', 'writers');
    } finally {
      await cluster.stop();
    }
    const results = (await client.finalValues('writers-out')).map((value) =>
      JSON.parse(value ?? ''),
    );
    const expected = Array.from({ length: sent / USERS }, (_, i) => i + 1);
    for (let user = 0; user < USERS; user++)
      t.deepEqual(
        results.filter((result) => result.user === user).map(({ n }) => n),
        expected,
      );
  },
);

kafkaTest(
  'several tasks keep the order within a message key that does not choose the task',
  async (t, { client, place, url }) => {
    const rows = assignments(1);
    place.write('in.jsonl', rows.map((row) => `${JSON.stringify(row)}\n`).join(''));
    const counted = "rows.process(count, key='agent')";
    const asMessage = "rows.transform(lambda row: rainstorm.Message(row, key=row['ticket']))";
    const asEnvelope = "rows.transform(lambda row: {'key': row['ticket'], 'value': row})";
    const jobs = [
      { topic: 'by-field', steps: [counted], options: '?keyBy=ticket' },
      { topic: 'by-message', steps: [counted, asMessage], options: '' },
      { topic: 'by-envelope', steps: [counted, asEnvelope], options: '?envelope=true' },
      { topic: 'by-stateless-message', steps: [asMessage], options: '' },
    ];
    const seqs = (all: typeof rows) =>
      Map.groupBy(all, ({ ticket }) => ticket)
        .entries()
        .map(([ticket, own]) => [ticket, own.map(({ seq }) => seq)]);
    for (const { topic, steps, options } of jobs) {
      await client.create(topic, 2);
      const script = `import rainstorm

def count(row, handled=0):
    yield row
    return handled + 1

rows = rainstorm.jsonl('in.jsonl')
${steps.join('\n')}
rows.to('${url(topic)}${options}')
rainstorm.run()
`;
      place.write(`${topic}.py`, script);
      const stages = [
        { name: 'assign', type: 'aggregate', run: `${topic}.py`, tasks: 3, tasksMax: 4 },
      ];
      await place.done(t, ['run', place.write(`${topic}.json`, JSON.stringify({ stages }))]);
      const sent = (await client.finalValues(topic)).map((value) => JSON.parse(value ?? ''));
      t.deepEqual(Object.fromEntries(seqs(sent)), Object.fromEntries(seqs(rows)), topic);
    }
  },
);
