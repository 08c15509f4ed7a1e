/** A Python job whose first steps run in several tasks, on a cluster of one node in this process. */
import test, { type ExecutionContext } from 'ava';
import { FileRangeReader } from '../../src/connectors/text/file-ranges.ts';
import type { TaskView } from '../../src/leader/index.ts';
import { range } from '../e2e/helpers/place.ts';
import { until } from '../helpers/poll.ts';
import { patched } from '../sim/patched.ts';
import { LoneNode } from './lone-node.ts';

const USERS = 7;
const PORTION = 400;
/** So long that four lines make a range. The source task reads the start of each portion, and its readers the rest. */
const LINE_BYTES = 17_000;
/** The lines on which the first version of the script fails. They have one user, and go to different readers. */
const BAD = [5, 75, 145, 215, 285, 355];

const JOB = `name: orders
stages: [{ name: count, type: aggregate, run: orders.py, tasks: 2, tasksMax: 3 }]
`;

function script(parsed: string, more = ''): string {
  return `import rainstorm

orders = rainstorm.lines('orders.txt', follow=True)

@orders.transform
def parse(line):
    return {'id': int(${parsed}), 'user': int(${parsed}) % ${USERS}}

orders.branch().to('parsed.jsonl')
${more}

@orders.process(key='user')
def number(order, count=0):
    yield {'id': order['id'], 'n': count + 1}
    return count + 1

orders.to('numbered.jsonl')
rainstorm.run()
`;
}

interface Row {
  readonly id: number;
}

class Orders extends LoneNode {
  /** The ids, in the order in which one task would have processed them. */
  readonly ids: number[] = [];
  readonly #t: ExecutionContext;
  #lines = 0;
  #ranges = 0;

  constructor(t: ExecutionContext) {
    super(t);
    this.#t = t;
    const fetched = (): number => this.#ranges++;
    const counting = (read: FileRangeReader['read']): FileRangeReader['read'] =>
      function (this: FileRangeReader, wanted) {
        fetched();
        return read.call(this, wanted);
      };
    t.teardown(patched(FileRangeReader, 'read', counting));
  }

  /** Checks that readers have fetched ranges since the last call. */
  checkRanges(when: string): void {
    this.#t.true(this.#ranges > 0, `there were ranges ${when}`);
    this.#ranges = 0;
  }

  async append(verb = 'append'): Promise<void> {
    const ids = Array.from({ length: PORTION }, () => this.#lines++);
    this.ids.push(...ids.filter((id) => !BAD.includes(id)));
    const lines = ids.map((id) => (BAD.includes(id) ? `${id}?` : `${id}`));
    this.write('portion.txt', lines.map((line) => `${line.padEnd(LINE_BYTES)}\n`).join(''));
    await this.ask(`fs ${verb} orders.txt ./portion.txt`);
  }

  async readers(): Promise<TaskView[]> {
    const tasks: TaskView[] = JSON.parse(await this.ask('tasks orders --json'));
    return tasks.filter(({ stageName }) => stageName.includes('-read'));
  }

  /** Waits for all results, and compares them with those of one task. */
  async check(): Promise<void> {
    const { ids } = this;
    const parsed = (await this.rows<Row>('parsed.jsonl', ids.length)).map(({ id }) => id);
    this.#t.deepEqual(parsed, ids);
    const counts = new Array<number>(USERS).fill(0);
    const expected = ids.map((id) => ({ id, n: ++counts[id % USERS] }));
    const numbered = await this.rows<Row>('numbered.jsonl', ids.length);
    const byId = (a: { id: number }, b: { id: number }): number => a.id - b.id;
    this.#t.deepEqual(numbered.sort(byId), expected.sort(byId));
  }
}

test.serial(
  'several readers give the results of one through kills, rescaling, retries, edits and a savepoint',
  async (t) => {
    t.timeout(600_000);
    const orders = new Orders(t);
    await orders.start();
    orders.write('orders.yaml', JOB);
    orders.write('orders.py', script('line'));
    await orders.append('create');
    await orders.ask('run orders.yaml --detach');
    await orders.check();
    const [first, second, spare] = await orders.readers();
    t.true(
      (first.counts.in ?? 0) > 0 && (second.counts.in ?? 0) > 0,
      'both readers have had input',
    );
    t.deepEqual(spare.pids, []);
    const letters = await orders.ask('dlq show orders');
    for (const line of BAD)
      t.regex(letters, new RegExp(`^\\d  line ${line + 1} of orders.txt`, 'm'));

    orders.checkRanges('at the start');
    t.regex(
      await orders.ask('trace orders orders.txt:300'),
      /line 301 went to \S+-read-orders\[[01]\]/,
    );

    process.kill(first.pids[0], 'SIGKILL');
    await orders.append();
    await orders.start();
    await orders.check();

    const beforeEdit = orders.ids.length;
    orders.write('orders.py', script("line.rstrip('? ')", "orders.branch().to('audit.jsonl')"));
    await orders.ask('update orders --from-now');
    orders.checkRanges('around the restart');
    await orders.append();
    await orders.check();
    const audited = (await orders.rows<Row>('audit.jsonl', PORTION)).map(({ id }) => id);
    t.deepEqual(audited, orders.ids.slice(beforeEdit));
    orders.checkRanges('after the edit');

    await orders.append();
    await orders.ask('scale orders count 3');
    const hasThirdReader = async (): Promise<boolean> => {
      await orders.append();
      await orders.check();
      return ((await orders.readers())[2].counts.in ?? 0) > 1;
    };
    await until(hasThirdReader, { what: 'input of the third reader', deadlineMs: 120_000 });
    orders.checkRanges('around the rescaling');

    await orders.ask('dlq retry orders');
    orders.ids.push(...BAD);
    await orders.check();
    await orders.ask('savepoint orders orders.savepoint --stop');
    t.regex(await orders.ask('verify orders'), /PROVED: .* up to the savepoint/);

    await orders.append();
    await orders.ask('run orders.yaml --detach --from orders.savepoint');
    await orders.check();
    t.is((await orders.readers()).length, 3);
    orders.checkRanges('after the savepoint');
    await orders.ask('stop orders');
    await orders.ask('attach orders --quiet');
  },
);

test.serial('the files of a list share several readers, and keep their order', async (t) => {
  t.timeout(600_000);
  const node = new LoneNode(t);
  await node.start();
  const files = { 'z.txt': range(0, 900), 'empty.txt': [], 'a.txt': range(900, 1000) };
  for (const [name, ids] of Object.entries(files)) {
    node.write('portion.txt', ids.map((id) => `${id}\n`).join(''));
    await node.ask(`fs create ${name} ./portion.txt`);
  }
  node.write('orders.py', script('line').replace("'orders.txt', follow=True", ''));
  await node.ask(`run --tasks 2 orders.py ${Object.keys(files).join(' ')}`);
  const parsed = await node.rows<Row>('parsed.jsonl', 1000);
  t.deepEqual(
    parsed.map(({ id }) => id),
    range(0, 1000),
  );
  const numbered = await node.rows<Row & { n: number }>('numbered.jsonl', 1000);
  t.true(numbered.every(({ id, n }) => n === Math.floor(id / USERS) + 1));
  const tasks: TaskView[] = JSON.parse(await node.ask('tasks orders --json'));
  t.is(tasks.filter(({ stageName, counts }) => stageName.includes('-read') && counts.in).length, 2);
  t.regex(await node.ask('verify orders'), /PROVED/);
});
