/** A Python job whose first steps run in several tasks, on a cluster of one node in this process. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { silentLog } from '../../src/core/index.ts';
import type { TaskView } from '../../src/leader/index.ts';
import { ClusterNode } from '../../src/node/index.ts';
import { until } from '../helpers/poll.ts';
import { steadyClock } from '../helpers/steady-clock.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { command } from './helpers.ts';

const USERS = 7;
const PORTION = 400;
/** The lines on which the first version of the script fails. */
const BAD = [5, 250];
const LONG_MS = 90_000;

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

class Orders {
  /** The ids, in the order in which one task would have processed them. */
  readonly ids: number[] = [];
  readonly #t: ExecutionContext;
  readonly #cwd: string;
  #node: ClusterNode | null = null;
  #port = 0;
  #lines = 0;

  constructor(t: ExecutionContext) {
    this.#t = t;
    this.#cwd = tmpDir(t);
    t.teardown(() => this.#node?.close());
  }

  async restartNode(): Promise<void> {
    await this.#node?.close();
    const place = { data: join(this.#cwd, 'data'), bind: '127.0.0.1', port: this.#port };
    const alone = { join: [], keyFile: null, voters: 1, dropRate: 0 };
    this.#node = await ClusterNode.open({
      ...place,
      ...alone,
      clock: steadyClock,
      console: silentLog,
    });
    this.#port = Number(this.#node.address.split(':')[1]);
  }

  write(name: string, text: string): void {
    writeFileSync(join(this.#cwd, name), text);
  }

  async ask(line: string): Promise<string> {
    const env = { RAINSTORM_CLUSTER: `127.0.0.1:${this.#port}` };
    const { code, stdout, stderr } = await command(this.#cwd, line.split(' '), { env });
    if (code !== 0) throw new Error(`${line}: ${stdout}${stderr}`);
    return stdout;
  }

  async append(verb = 'append'): Promise<void> {
    const ids = Array.from({ length: PORTION }, () => this.#lines++);
    this.ids.push(...ids.filter((id) => !BAD.includes(id)));
    const lines = ids.map((id) => (BAD.includes(id) ? `${id}?\n` : `${id}\n`));
    this.write('portion.txt', lines.join(''));
    await this.ask(`fs ${verb} orders.txt ./portion.txt`);
  }

  async readers(): Promise<TaskView[]> {
    const tasks: TaskView[] = JSON.parse(await this.ask('tasks orders --json'));
    return tasks.filter(({ stageName }) => stageName.includes('-read'));
  }

  rows(file: string, count: number): Promise<{ id: number; n?: number }[]> {
    const look = async () => {
      const env = { RAINSTORM_CLUSTER: `127.0.0.1:${this.#port}` };
      const { stdout } = await command(this.#cwd, ['fs', 'cat', file], { env });
      const lines = stdout.split('\n').slice(0, -1);
      return lines.length >= count && lines.map((line) => JSON.parse(line));
    };
    return until(look, { what: `${count} rows in ${file}`, deadlineMs: LONG_MS });
  }

  /** Waits for all results, and compares them with those of one task. Retried records have no fixed order. */
  async check(): Promise<void> {
    const { ids } = this;
    const isUsual = (id: number): boolean => !BAD.includes(id);
    const parsed = (await this.rows('parsed.jsonl', ids.length)).map(({ id }) => id);
    this.#t.deepEqual(parsed.filter(isUsual), ids.filter(isUsual));
    const counts = new Array<number>(USERS).fill(0);
    const expected = ids.map((id) => ({ id, n: ++counts[id % USERS] }));
    const numbered = await this.rows('numbered.jsonl', ids.length);
    const byId = (a: { id: number }, b: { id: number }): number => a.id - b.id;
    this.#t.deepEqual(numbered.sort(byId), expected.sort(byId));
  }
}

test('several readers give the results of one through kills, rescaling, retries, edits and a savepoint', async (t) => {
  t.timeout(600_000);
  const orders = new Orders(t);
  await orders.restartNode();
  orders.write('orders.yaml', JOB);
  orders.write('orders.py', script('line'));
  await orders.append('create');
  await orders.ask('run orders.yaml --detach');
  await orders.check();
  const [first, second, spare] = await orders.readers();
  t.true((first.counts.in ?? 0) > 0 && (second.counts.in ?? 0) > 0, 'both readers have had input');
  t.deepEqual(spare.pids, []);
  const letters = await orders.ask('dlq show orders');
  for (const line of BAD) t.regex(letters, new RegExp(`^\\d  line ${line + 1} of orders.txt`, 'm'));

  process.kill(first.pids[0], 'SIGKILL');
  await orders.append();
  await orders.restartNode();
  await orders.check();

  const beforeEdit = orders.ids.length;
  orders.write('orders.py', script("line.rstrip('?')", "orders.branch().to('audit.jsonl')"));
  await orders.ask('update orders --from-now');
  await orders.append();
  await orders.check();
  const audited = (await orders.rows('audit.jsonl', PORTION)).map(({ id }) => id);
  t.deepEqual(audited, orders.ids.slice(beforeEdit));

  await orders.ask('dlq retry orders');
  orders.ids.push(...BAD);
  await orders.check();

  await orders.append();
  await orders.ask('scale orders count 3');
  await orders.append();
  await orders.check();
  t.true(((await orders.readers())[2].counts.in ?? 0) > 1, 'the third reader has had input');
  await orders.ask('savepoint orders orders.savepoint --stop');
  t.regex(await orders.ask('verify orders'), /its logs show no violation/);

  await orders.append();
  await orders.ask('run orders.yaml --detach --from orders.savepoint');
  await orders.check();
  t.is((await orders.readers()).length, 3);
  await orders.ask('stop orders');
  await orders.ask('attach orders --quiet');
});
