/** Operations on a job whose readers fetch the backlog of a topic themselves. */
import type { ExecutionContext } from 'ava';
import { RangeInputs } from '../../../src/worker/tasks/range-inputs.ts';
import { LoneNode } from '../../cli/lone-node.ts';
import { range } from '../../e2e/helpers/place.ts';
import { until } from '../../helpers/poll.ts';
import { patched } from '../../sim/patched.ts';
import type { Client } from './servers.ts';
import { kafkaTest } from './shared-broker.ts';

const TOPIC = 'readers-operated';
/** Readers fetch ranges only once bundles have grown to a thousand records. */
const [USERS, PARTITIONS, PORTION] = [4, 2, 16_000];
const PADDING = 'x'.repeat(300);

const SEVERAL_READERS = `name: orders
stages: [{ name: count, type: aggregate, run: orders.py, tasks: 2, tasksMax: 3 }]
`;
/** It gets the plan of release 1.0.0. */
const ONE_READER = SEVERAL_READERS.replace('tasks: 2, tasksMax: 3', 'processes: 2').replace(
  'aggregate',
  'transform',
);

/** The first script fails on these orders, which belong to two users in different partitions. */
const isBad = (id: number): boolean => id < PORTION && id % 1000 < 2;

function script(url: string, check: string, more = ''): string {
  return `import rainstorm

orders = rainstorm.jsonl('${url}', follow=True)

@orders.transform
def parse(order):
    assert ${check}
    return {'id': order['id'], 'user': order['id'] % ${USERS}}

${more}

@orders.process(key='user')
def number(order, count=0):
    yield {'id': order['id'], 'n': count + 1}
    return count + 1

orders.to('numbered.jsonl')
rainstorm.run()
`;
}

class Orders extends LoneNode {
  /** The ids, in an order in which one task could have processed them. */
  readonly ids: number[] = [];
  readonly #t: ExecutionContext;
  readonly #client: Client;
  #sent = 0;
  #ranges = 0;

  constructor(t: ExecutionContext, client: Client) {
    super(t);
    this.#t = t;
    this.#client = client;
    const fetched = (): number => this.#ranges++;
    const counting = (fetch: RangeInputs['fetch']): RangeInputs['fetch'] =>
      async function (this: RangeInputs, source, wanted) {
        const found = await fetch.call(this, source, wanted);
        if (found !== null) fetched();
        return found;
      };
    t.teardown(patched(RangeInputs, 'fetch', counting));
  }

  /** One transaction, so that a running job finds all of it as a backlog. */
  async send(): Promise<void> {
    const ids = range(this.#sent, this.#sent + PORTION);
    this.#sent += PORTION;
    this.ids.push(...ids.filter((id) => !isBad(id)));
    const messages = ids.map((id) => {
      const value = JSON.stringify({ id, isBad: isBad(id), padding: PADDING });
      return { value, partition: id % PARTITIONS };
    });
    await this.#client.call('transact', TOPIC, TOPIC, messages);
    await this.#client.call('end', TOPIC, true);
  }

  /** Waits for all results, and compares them with those of one task. */
  async check(when: string, { hasRanges = true } = {}): Promise<void> {
    const counts = new Array<number>(USERS).fill(0);
    const expected = new Map(this.ids.map((id) => [id, ++counts[id % USERS]]));
    const rows = await this.rows<{ id: number; n: number }>('numbered.jsonl', expected.size);
    const wrong = rows.find(({ id, n }) => expected.get(id) !== n || !expected.delete(id));
    this.#t.is(wrong, undefined, when);
    this.#t.is(this.#ranges > 0, hasRanges, `ranges ${when}`);
    this.#ranges = 0;
  }

  async restore(job: string, savepoint: string): Promise<void> {
    await this.send();
    this.write('orders.yaml', job);
    await this.ask(`run orders.yaml --detach --from ${savepoint}`);
    await this.check(`after ${savepoint}`, { hasRanges: job === SEVERAL_READERS });
  }
}

kafkaTest(
  'readers that fetch ranges give the results of one through edits, retries and savepoints',
  async (t, { client, url }) => {
    t.timeout(600_000);
    const orders = new Orders(t, client);
    await client.create(TOPIC, PARTITIONS);
    await orders.send();
    await orders.start();
    orders.write('orders.yaml', SEVERAL_READERS);
    orders.write('orders.py', script(url(TOPIC), "not order['isBad']"));
    await orders.ask('run orders.yaml --detach');
    await orders.check('at the start');
    const bad = range(0, PORTION).filter(isBad);
    const letters = await until(
      async () => {
        const found: { offset: string }[] = JSON.parse(await orders.ask('dlq show orders --json'));
        return found.length === bad.length && found;
      },
      { what: 'the dead letters' },
    );
    const offsets = bad.map((id) => `${TOPIC}/${id % PARTITIONS}@${Math.floor(id / PARTITIONS)}`);
    t.deepEqual(letters.map(({ offset }) => offset).sort(), offsets.sort());

    await orders.send();
    orders.write('orders.py', script(url(TOPIC), 'True'));
    await orders.ask('update orders');
    await orders.check('around the edit');
    await orders.ask('dlq retry orders');
    orders.ids.push(...bad);
    await orders.check('after the retry', { hasRanges: false });

    orders.write('orders.py', script(url(TOPIC), 'True', "orders.branch().to('audit.jsonl')"));
    await orders.ask('update orders --from-now');
    await orders.send();
    await orders.ask('scale orders count 3');
    await orders.check('around the rescaling');
    const audited = await orders.rows<{ id: number }>('audit.jsonl', PORTION);
    const unaudited = new Set(orders.ids.slice(-PORTION));
    t.true(audited.every(({ id }) => unaudited.delete(id)));

    await orders.send();
    await orders.ask('savepoint orders several.savepoint --stop');
    t.regex(await orders.ask('verify orders'), /PROVED: .* up to the savepoint/);
    await orders.restore(SEVERAL_READERS, 'several.savepoint');
    await orders.ask('savepoint orders again.savepoint --stop');
    await orders.restore(ONE_READER, 'again.savepoint');
    await orders.ask('savepoint orders one.savepoint --stop');
    await orders.restore(SEVERAL_READERS, 'one.savepoint');
    await orders.ask('stop orders');
  },
);
