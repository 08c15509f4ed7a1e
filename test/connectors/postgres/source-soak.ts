/**
 * The soak of the PostgreSQL source; see `npm run soak -- postgres-source`.
 *
 * Each update adds 1 to a row's version. So replaying the changes finds any that is lost, repeated
 * or out of order, and must end with the rows of the table.
 */
import { deepStrictEqual, strictEqual } from 'node:assert';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  between,
  present,
  type Random,
  seededRandom,
  sleep,
  systemClock,
} from '../../../src/core/index.ts';
import type { TaskView } from '../../../src/leader/index.ts';
import { Cluster } from '../../cluster/cluster.ts';
import { type Program, Workshop } from '../../crash/program.ts';
import { until } from '../../helpers/poll.ts';
import { PASSWORD, PostgresServer } from './server.ts';

const ROWS = 20_000;
const KILLS = 4;
/** The id of the row that is inserted last. */
const LAST = -1;

const [runs = 30, firstSeed = 1] = process.argv.slice(2).map(Number);
const server = new PostgresServer();
const env = { PGPASSWORD: PASSWORD };

/** A table, the application that changes it, and the job file that copies its changes. */
class Shop {
  readonly name: string;
  readonly folder: string;
  #isOpen = true;
  #writing: Promise<unknown> = Promise.resolve();

  constructor(name: string, dir: string) {
    this.name = name;
    this.folder = mkdtempSync(join(dir, 'job-'));
    const job = {
      name,
      sources: [{ url: `${server.directUrl(name)}?envelope=true`, follow: true }],
      stages: [{ name: 'same', type: 'transform', run: 'identity' }],
      sink: { url: server.url(`${name}_log`) },
    };
    writeFileSync(join(this.folder, 'job.yaml'), JSON.stringify(job));
  }

  async open(random: Random): Promise<void> {
    await server.sql(`CREATE TABLE ${this.name} (id serial PRIMARY KEY, version int DEFAULT 0);
      INSERT INTO ${this.name} (version) SELECT 0 FROM generate_series(1, ${ROWS});
      CREATE TABLE ${this.name}_log (n serial, op text, before jsonb, after jsonb)`);
    this.#writing = this.#write(random);
  }

  async crashServer(random: Random): Promise<void> {
    this.#isOpen = false;
    await this.#writing;
    await server.stop();
    await server.start();
    this.#isOpen = true;
    this.#writing = this.#write(random);
  }

  /** Ends the changes, and waits until the job has copied the last one. */
  async close(): Promise<void> {
    this.#isOpen = false;
    await this.#writing;
    await server.sql(`INSERT INTO ${this.name} VALUES (${LAST})`);
    const last = `SELECT 1 FROM ${this.name}_log WHERE after ->> 'id' = '${LAST}'`;
    await until(async () => (await server.sql(last)).length > 0, { what: 'the last change' });
  }

  async compare(): Promise<void> {
    const log = await server.sql(`SELECT op, coalesce(after, before) ->> 'id', after ->> 'version'
      FROM ${this.name}_log ORDER BY n`);
    const versions = new Map<string, number>();
    for (const line of log) {
      const [op, id, version] = line.split('|');
      strictEqual(versions.has(id), op === 'update' || op === 'delete', line);
      if (op === 'update') strictEqual(Number(version) - 1, versions.get(id), line);
      if (op === 'delete') versions.delete(id);
      else versions.set(id, Number(version));
    }
    const rows = await server.sql(`SELECT id, version FROM ${this.name}`);
    deepStrictEqual([...versions].map((row) => row.join('|')).sort(), rows.sort());
    const leftovers =
      'SELECT slot_name FROM pg_replication_slots UNION SELECT pubname FROM pg_publication';
    deepStrictEqual(await server.sql(leftovers), []);
    await server.sql(`DROP TABLE ${this.name}, ${this.name}_log`);
    console.log(`${this.name}: ${log.length} records, 0 lost, 0 duplicated, no slot left`);
  }

  async #write(random: Random): Promise<void> {
    const some = (most: number) => {
      const first = random.u32() % ROWS;
      return `id BETWEEN ${first} AND ${first + (random.u32() % most)}`;
    };
    while (this.#isOpen) {
      await server.sql(`BEGIN; UPDATE ${this.name} SET version = version + 1 WHERE ${some(1500)};
        DELETE FROM ${this.name} WHERE ${some(20)}; INSERT INTO ${this.name} DEFAULT VALUES;
        ${random.u32() % 5 === 0 ? 'ROLLBACK' : 'COMMIT'}`);
      await sleep(systemClock, between(random, 50, 300));
    }
  }
}

async function killedRuns(shop: Shop, program: Program, random: Random): Promise<void> {
  const [command, ...words] = program.command;
  const start = (...more: string[]) => {
    const child = spawn(command, [...words, ...more], {
      ...{ cwd: shop.folder, stdio: ['ignore', 'ignore', 'pipe'] },
      env: { ...process.env, ...program.env, ...env },
    });
    let said = '';
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      said += text;
    });
    const closed = once(child, 'close');
    const ends = async (how: number | string) => {
      const [code, signal] = await closed;
      strictEqual(code ?? signal, how, said);
    };
    const begun = () => until(() => /starts|resumed/.test(said), { what: 'the job to start' });
    return { child, ends, begun };
  };
  for (let kills = 0; kills < KILLS; kills++) {
    const { child, ends, begun } = start('run', 'job.yaml');
    await begun();
    // Early kills hit the snapshot, and later ones the changes.
    await sleep(systemClock, between(random, 0, 600 * (kills + 1)));
    child.kill('SIGKILL');
    await ends('SIGKILL');
  }
  const last = start('run', 'job.yaml');
  try {
    await last.begun();
    await sleep(systemClock, between(random, 0, 1000));
    await shop.crashServer(random);
    await shop.close();
  } finally {
    last.child.kill('SIGINT');
    await last.ends(0);
  }
  await start('stop', shop.name, '--now').ends(0);
}

async function zombieRun(shop: Shop, cluster: Cluster, random: Random): Promise<void> {
  const at = (without = '') => {
    const addresses = cluster.living
      .map(({ address }) => address)
      .filter((each) => each !== without);
    return ['--cluster', addresses.join(',')];
  };
  const ask = async (...words: string[]) => {
    const { code, stderr } = await cluster.run([...words, ...at()]);
    strictEqual(code, 0, stderr);
  };
  const reader = (after: number, without = '') =>
    until(
      async () => {
        const { code, stdout } = await cluster.run(['tasks', shop.name, '--json', ...at(without)]);
        const tasks: TaskView[] = code === 0 ? JSON.parse(stdout) : []; // there may be no leader
        return tasks.find(
          ({ stage, epoch, state }) => stage === 0 && epoch > after && state === 'running',
        );
      },
      { what: `a source task after epoch ${after}` },
    );
  await ask('run', join(shop.folder, 'job.yaml'), '--detach');
  const { vm, epoch } = await reader(0);
  await sleep(systemClock, between(random, 0, 2500));
  const node = present(
    cluster.living.find(({ address }) => address === vm),
    'a task has a node',
  );
  node.signal('SIGSTOP');
  try {
    await reader(epoch, node.address);
    await sleep(systemClock, between(random, 0, 1000));
  } finally {
    node.signal('SIGCONT');
  }
  await cluster.complete();
  await cluster.whole();
  await shop.close();
  await ask('stop', shop.name);
}

const workshop = new Workshop();
const cluster = await Cluster.make([], null, { env });
try {
  await server.start();
  const program = await workshop.build();
  await cluster.grow(3);
  await cluster.voters(3);
  await cluster.whole();
  for (let seed = firstSeed; seed < firstSeed + runs; seed++) {
    const random = seededRandom(seed);
    const [local, spread] = ['local', 'cluster'].map(
      (kind) => new Shop(`${kind}_${seed}`, cluster.dir),
    );
    await local.open(random);
    await killedRuns(local, program, random);
    await local.compare();
    await spread.open(random);
    await zombieRun(spread, cluster, random);
    await spread.compare();
  }
} finally {
  await cluster.close();
  workshop.close();
  await server.remove();
}
console.log(`${runs} runs passed, each with ${KILLS} kills, a server crash and a zombie`);
