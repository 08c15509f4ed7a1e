/** On a cluster, each task of the writing stage delivers its own results to a topic. */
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
      t.regex(oneLine(refused.stderr), /allows only one, .* `rainstorm update writers` first/);
      place.write('number.py', script(source, sink));
      await cluster.done('dlq', 'retry', 'writers');
      await delivered();

      await Promise.all([send(ROUND), cluster.done('scale', 'writers', 'number', '2')]);
      await cluster.done('savepoint', 'writers', 'saved');
      place.write('number.py', script(source, sink, { user: UNPROVEN }));
      const [, notes] = await Promise.all([send(ROUND), cluster.done('update', 'writers')]);
      t.regex(notes, /one task delivers to .*writers-out.* from now on/);
      await cluster.crash();
      const more = `numbered.to('${url('writers-copy')}')`;
      place.write('number.py', script(source, sink, { user: UNPROVEN, more }));
      await Promise.all([send(ROUND), cluster.done('update', 'writers', '--from-now')]);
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
