/** Four jobs that run throughout the soak, and the results that their input must give. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Broker } from '../../connectors/kafka/servers.ts';
import { PASSWORD, type PostgresServer } from '../../connectors/postgres/server.ts';
import type { Hosts } from './hosts.ts';
import { poll } from './poll.ts';
import { BACKLOG, TopicJob, TRICKLE } from './topic-job.ts';

const KEYS = 7;
const RATE = 2;
/** Enough for five hours. */
const LINES = RATE * 18_000;
const TOTALS = `import rainstorm
rows = rainstorm.jsonl()

@rows.aggregate(key='k', emit='each')
def total(row, so_far=0):
    return so_far + row['n']

rows.run()
`;
const SCHEMA = `CREATE TABLE orders (id serial PRIMARY KEY, shop int, price int);
  CREATE VIEW revenue AS SELECT shop, count(*) AS n, sum(price) AS total FROM orders GROUP BY shop`;

const range = (length: number) => Array.from({ length }, (_, index) => index);
const linesOf = (text: string) => text.split('\n').slice(0, -1);

export class Workload {
  readonly topicJob: TopicJob;
  readonly #hosts: Hosts;
  readonly #server: PostgresServer;
  readonly #totals = Array(KEYS).fill(0);
  /** Each running total that the Python job must write, as `key,total`. */
  readonly #expected: string[] = [];
  /** The output of the positional job at the last check. */
  #counts: string[] = [];

  constructor(hosts: Hosts, server: PostgresServer, broker: Broker) {
    this.topicJob = new TopicJob(hosts, broker);
    this.#hosts = hosts;
    this.#server = server;
  }

  async start() {
    const hosts = this.#hosts;
    const submit = [...hosts.flagsFor(), '--detach'];
    const signs = this.#write(
      'signs',
      range(LINES)
        .map((id) => `Street ${id},k${id % KEYS}\n`)
        .join(''),
    );
    await hosts.ask('fs', 'create', 'signs.csv', signs);
    await hosts.ask('fs', 'create', 'events.jsonl');
    await this.#server.sql(SCHEMA);
    await this.topicJob.start();
    await this.addInput();
    const stages = '2 2 filter.py Street filter count_by_column.py 1 aggregate';
    await hosts.run(
      ...submit,
      ...`./rainstorm ${stages} 1 hydfs:signs.csv false ${RATE} 0 0 counts true`.split(' '),
    );
    const script = this.#write('totals.py', TOTALS);
    await hosts.run(
      'run',
      script,
      'hydfs:events.jsonl',
      '--follow',
      '--tasks=2',
      '--to=totals',
      ...submit,
    );
    const secret = `?password.file=${this.#write('password', PASSWORD)}`;
    const [view, table] = ['revenue', 'live'].map((name) => this.#server.url(name) + secret);
    await hosts.run('sql', `FROM '${view}'`, '--follow', '--to', table, '--name=live', ...submit);
    const hasTable = async () =>
      (await this.#server.sql("SELECT to_regclass('live')"))[0] === 'live';
    await poll('the table of the view', hasTable);
  }

  async addInput() {
    const events = range(20).map(() => {
      const n = this.#expected.length + 1;
      const k = n % KEYS;
      this.#totals[k] += n;
      this.#expected.push(`${k},${this.#totals[k]}`);
      return `${JSON.stringify({ k, n })}\n`;
    });
    await this.#hosts.ask('fs', 'append', 'events.jsonl', this.#write('more', events.join('')));
    await this.changeServers();
  }

  /** Leaves the readers work that the next operation interrupts. */
  addBacklog() {
    return this.topicJob.addMinute(BACKLOG);
  }

  /** This needs no cluster, so it also runs during operations. */
  async changeServers() {
    await this.topicJob.addMinute(TRICKLE);
    await this.#server.sql(`INSERT INTO orders (shop, price) SELECT i % ${KEYS}, i FROM generate_series(1, 5) i;
      UPDATE orders SET shop = (shop + 3) % ${KEYS}, price = price + 1 WHERE id = (SELECT max(id) - 7 FROM orders);
      DELETE FROM orders WHERE id = (SELECT min(id) FROM orders)`);
  }

  /** Adds input, waits until both file jobs have processed more, and compares their whole output. */
  async checkFiles() {
    const before = await this.#untilLines('counts', 0);
    await this.addInput();
    const totals = await this.#untilLines('totals', this.#expected.length);
    assert.deepEqual(
      totals.map((line) => line.match(/\d+/g).join()).sort(),
      this.#expected.toSorted(),
    );
    const counts = await this.#untilLines('counts', before.length + 1);
    assert.deepEqual(counts.slice(0, this.#counts.length), this.#counts);
    this.#counts = counts;
    for (const key of range(KEYS)) {
      const ofKey = counts.filter((line) => line.startsWith(`k${key}:`));
      assert.deepEqual(
        ofKey,
        range(ofKey.length).map((index) => `k${key}: ${index + 1}`),
      );
    }
  }

  async checkView() {
    const rows = (name: string) =>
      this.#server.sql(`SELECT shop, n, total FROM ${name} ORDER BY 1`);
    const expected = String(await rows('revenue'));
    await poll('the table to equal the view', async () => String(await rows('live')) === expected);
  }

  /** Stops the positional job, which must then have counted exactly the lines that it has read. */
  async finish() {
    await this.#hosts.ask('stop', 'counts');
    const { stages } = (await this.#hosts.json('jobs')).find(({ name }) => name === 'counts');
    const expected = range(stages[0].counts.out).map(
      (id) => `k${id % KEYS}: ${Math.floor(id / KEYS) + 1}`,
    );
    assert.deepEqual(linesOf(await this.#hosts.ask('fs', 'cat', 'counts')).sort(), expected.sort());
    await this.#hosts.ask('verify', 'counts');
    const windows = await this.topicJob.finish();
    return `${expected.length} counts, ${this.#expected.length} totals and ${windows} are exact`;
  }

  #untilLines(name: string, count: number) {
    const look = async () => {
      const lines = linesOf(await this.#hosts.ask('fs', 'cat', name));
      return lines.length >= count && lines;
    };
    return poll(`${count} lines in ${name}`, look);
  }

  #write(name: string, text: string) {
    const path = join(this.#hosts.place.home, name);
    writeFileSync(path, text, { mode: 0o600 });
    return path;
  }
}
