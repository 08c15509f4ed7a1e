/** Transactions that are staged in the output log, and sinks that commit together, on their way to real tables. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import test, { type ExecutionContext } from 'ava';
import { type BoundSink, boundSink, type DeliveryBatch } from '../../src/connectors/index.ts';
import { present, silentLog, systemClock } from '../../src/core/index.ts';
import type { FileSystem } from '../../src/hydfs/index.ts';
import { type JobSink, outputFileName, type SinkSpec } from '../../src/job/index.ts';
import { Delivery } from '../../src/worker/delivery/delivery.ts';
import { DeliveryLog, readDelivery } from '../../src/worker/delivery/delivery-log.ts';
import { GroupDelivery } from '../../src/worker/delivery/group-delivery.ts';
import { PASSWORD, PostgresServer, postgresMissing } from '../connectors/postgres/server.ts';
import { range } from '../e2e/helpers/place.ts';
import { until } from '../helpers/poll.ts';
import { testUnless } from '../helpers/skip.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { openFiles, simDisk } from '../hydfs/helpers.ts';
import { specOf } from '../leader/helpers/specs.ts';

const server = new PostgresServer();
const LIMITS = { bytes: 10_000, records: 1000, waitMs: 0, heldBytes: 200 };
const HOST = { env: { PGPASSWORD: PASSWORD }, clock: systemClock, log: silentLog };

test.before(() => (postgresMissing === null ? server.start() : undefined));
test.after.always(() => server.remove());

interface Database {
  readonly kind: string;
  url(table: string): string;
  /** The first column of each row. */
  sql(text: string): Promise<string[]>;
}

const postgres = (): Database => ({
  kind: 'postgres',
  url: (table) => server.url(table),
  sql: (text) => server.sql(text),
});

function sqlite(t: ExecutionContext): Database {
  const path = join(tmpDir(t), 'test.db');
  const database = new DatabaseSync(path);
  t.teardown(() => database.close());
  database.exec('PRAGMA journal_mode = WAL');
  const run = (text: string) => database.prepare(text).all();
  return {
    kind: 'sqlite',
    url: (table) => `sqlite:${path}/${table}`,
    sql: async (text) =>
      (text.split(';').map(run).at(-1) ?? []).map((row) => `${Object.values(row)[0]}`),
  };
}

interface Hooks {
  /** Called before each part of a staged batch but the first. */
  betweenParts?(): Promise<unknown>;
  /** Only for a group. */
  afterCommit?(): Promise<unknown>;
}

const kill = () => Promise.reject(new Error('killed'));

function hooked(bound: BoundSink, hooks: Hooks): BoundSink {
  const watched = (batch: DeliveryBatch): DeliveryBatch => {
    async function* parts() {
      let count = 0;
      for await (const block of batch.parts?.() ?? []) {
        if (count++ > 0) await hooks.betweenParts?.();
        yield block;
      }
    }
    return batch.parts === undefined ? batch : { ...batch, parts };
  };
  const group = present(bound.side.group, 'tables can commit together');
  const open: typeof bound.side.open = async (...args) => {
    const destination = await bound.side.open(...args);
    const append = destination.append.bind(destination);
    destination.append = (batch) => append(watched(batch));
    return destination;
  };
  const openGroup: typeof group.open = async (sinks) => {
    const destination = await group.open(sinks);
    const append = destination.append.bind(destination);
    destination.append = async (batches) => {
      await append(batches.map((batch) => batch && watched(batch)));
      await hooks.afterCommit?.();
    };
    return destination;
  };
  return { ...bound, side: { ...bound.side, open, group: { ...group, open: openGroup } } };
}

/** The output logs of a job whose sinks are tables with the key `id`. */
class Sinks {
  readonly fs: FileSystem;
  readonly outputs: readonly JobSink[];
  readonly #t: ExecutionContext;
  #epoch = 0;

  private constructor(t: ExecutionContext, fs: FileSystem, outputs: readonly JobSink[]) {
    this.#t = t;
    this.fs = fs;
    this.outputs = outputs;
  }

  static async open(t: ExecutionContext, db: Database, tables: string[], more: Partial<SinkSpec>) {
    const { sink: plain, ...job } = specOf(1, [1]);
    const checked = { schema: 'public' };
    const sinks = tables.map((name) => ({
      ...plain,
      ...({ name, stage: name, file: db.url(name), format: 'value', keep: 'last' } as const),
      ...{ keyBy: ['id'], connector: { kind: db.kind, options: {}, checked }, ...more },
    }));
    const [id, spec] = [randomBytes(16).toString('hex'), { ...job, sinks }];
    const outputs = sinks.map((sink) => ({ id, spec, sink, name: sink.name, stage: 1 }));
    const fs = await openFiles(simDisk().mount());
    t.teardown(() => fs.close());
    for (const output of outputs) await fs.create(outputFileName(output));
    return new Sinks(t, fs, outputs);
  }

  /** Each line is an append of its own. */
  async append(sink: number, ...lines: string[]): Promise<void> {
    for (const line of lines)
      await this.fs.append(outputFileName(this.outputs[sink]), Buffer.from(`${line}\n`));
  }

  /** A new attempt, which ends with the test. */
  async attempt(hooks: Hooks = {}) {
    const [epoch, over, { fs }] = [++this.#epoch, new AbortController(), this];
    this.#t.teardown(() => over.abort());
    const shared = { limits: LIMITS, epoch, fs, host: HOST, signal: over.signal };
    return Promise.all(
      this.outputs.map(async (output) => {
        const bound = hooked(present(boundSink(output), 'a table has a connector'), hooks);
        return { ...shared, output, bound, deliveryLog: await DeliveryLog.open(fs, output, epoch) };
      }),
    );
  }

  /** Delivers what the logs have, as at the end of a job. */
  async deliver(hooks: Hooks = {}): Promise<void> {
    const members = await this.attempt(hooks);
    const delivery = members.length > 1 ? new GroupDelivery(members) : new Delivery(members[0]);
    if (delivery instanceof Delivery) delivery.driver.flush({ isComplete: true });
    else delivery.complete();
    await delivery.run();
  }
}

const put = (id: number, more = {}): string => `${id}\t${JSON.stringify({ id, ...more })}`;
const puts = (from: number, to: number, more = {}) => range(from, to).map((id) => put(id, more));
const remove = (id: number): string => `\\D${put(id)}`;
const whole = (...lines: string[]): string[] => ['\\B', ...lines, '\\E'];

for (const [name, open, missing] of [
  ['SQLite', sqlite, null],
  ['PostgreSQL', postgres, postgresMissing],
] as const) {
  const check = (title: string, body: (t: ExecutionContext, db: Database) => Promise<void>) =>
    testUnless(missing, `${name}: ${title}`, (t) => body(t, open(t)));

  check('a large replacement is one step, also after a crash in its middle', async (t, db) => {
    await db.sql('CREATE TABLE large (id integer PRIMARY KEY); INSERT INTO large VALUES (-1)');
    const sinks = await Sinks.open(t, db, ['large'], { apply: true });
    await sinks.append(0, ...whole('\\X', ...puts(0, 60)));
    const seen: string[] = [];
    const betweenParts = async () => {
      if (seen.push(...(await db.sql('SELECT sum(id) FROM large'))) === 2) await kill();
    };
    await t.throwsAsync(sinks.deliver({ betweenParts }), { message: 'killed' });
    await sinks.deliver({ betweenParts });
    t.true(seen.length > 3);
    t.deepEqual([...new Set(seen)], ['-1']);
    t.deepEqual(await db.sql('SELECT sum(id) FROM large'), ['1770']);
    t.like(await readDelivery(sinks.fs, sinks.outputs[0]), { results: 61, pending: null });
  });

  check('a large transaction arrives without the rows that are rejected', async (t, db) => {
    await db.sql('CREATE TABLE picky (id integer PRIMARY KEY CHECK (id % 20 <> 7))');
    const sinks = await Sinks.open(t, db, ['picky'], {});
    await sinks.append(0, put(100), ...whole(...puts(0, 60)), put(101));
    await sinks.deliver();
    t.deepEqual(await db.sql('SELECT sum(id) FROM picky'), [`${1770 + 201 - 7 - 27 - 47}`]);
    t.like(await readDelivery(sinks.fs, sinks.outputs[0]), { results: 62, rejected: 3 });
  });

  check('the rows of a rebuilt query stay until all new ones replace them', async (t, db) => {
    await db.sql('CREATE TABLE rebuilt (id integer PRIMARY KEY); INSERT INTO rebuilt VALUES (-1)');
    const sinks = await Sinks.open(t, db, ['rebuilt'], { replacesRows: 1 });
    await sinks.append(0, ...puts(0, 40));
    const seen: string[] = [];
    const look = async () => seen.push(...(await db.sql('SELECT sum(id) FROM rebuilt')));
    await sinks.deliver({ betweenParts: look });
    t.deepEqual([...new Set(seen)], ['-1']);
    t.deepEqual(await db.sql('SELECT sum(id) FROM rebuilt'), ['780']);
    await (await Sinks.open(t, db, ['rebuilt'], { replacesRows: 40 })).deliver();
    t.deepEqual(await db.sql('SELECT id FROM rebuilt'), []);
  });

  check('a group commits at a mark that is outside of all transactions', async (t, db) => {
    const tables = ['lead', 'busy', 'quiet'];
    await db.sql(tables.map((one) => `CREATE TABLE ${one} (id integer PRIMARY KEY)`).join(';'));
    const sinks = await Sinks.open(t, db, tables, { apply: true });
    const ids = () => db.sql('SELECT id FROM lead UNION ALL SELECT id FROM busy ORDER BY 1');
    const members = await sinks.attempt();
    const delivery = new GroupDelivery(members);
    const running = delivery.run();
    const untilIdle = async () => {
      const { length } = await sinks.fs.stat(outputFileName(sinks.outputs[0]));
      await until(() => delivery.hasCommitted(length), { what: 'the group to wait' });
    };
    await sinks.append(0, ...whole(put(1)), '\\C1');
    await sinks.append(1, ...whole(put(2)), '\\C');
    await untilIdle();
    t.deepEqual(await ids(), ['1', '2']);
    await sinks.append(1, '\\B', ...puts(4, 40), '\\C');
    await sinks.append(0, ...whole(put(3)), '\\C1');
    await untilIdle();
    t.deepEqual(await ids(), ['1', '2']);
    t.true(members[0].deliveryLog.state.awaitsInput);
    await sinks.append(0, '\\C1');
    await sinks.append(1, '\\E', '\\C');
    delivery.complete();
    await running;
    t.deepEqual(await ids(), range(1, 40).map(String));
  });

  check('a group recovers from a crash before and after its commit', async (t, db) => {
    await db.sql(
      'CREATE TABLE one (id integer PRIMARY KEY); CREATE TABLE two (id integer PRIMARY KEY)',
    );
    const sinks = await Sinks.open(t, db, ['one', 'two'], { apply: true });
    const ids = () => db.sql('SELECT id FROM one UNION ALL SELECT id FROM two ORDER BY 1');
    await sinks.append(0, ...whole(put(1)), '\\C1');
    await sinks.append(1, ...whole(...puts(2, 40)), '\\C');
    await t.throwsAsync(sinks.deliver({ betweenParts: kill }), { message: 'killed' });
    t.deepEqual(await ids(), []);
    await t.throwsAsync(sinks.deliver({ afterCommit: kill }), { message: 'killed' });
    t.deepEqual(await ids(), range(1, 40).map(String));
    await db.sql('DELETE FROM two');
    await sinks.deliver();
    t.deepEqual(await ids(), ['1']);
    t.like(await readDelivery(sinks.fs, sinks.outputs[1]), { results: 38, pending: null });
  });

  for (const [i, action] of ['', 'ON DELETE CASCADE', 'DEFERRABLE'].entries()) {
    check(`a group keeps a foreign key ${action}`.trim(), async (t, db) => {
      const [child, parent] = [`child${i}`, `parent${i}`];
      await db.sql(`CREATE TABLE ${parent} (id integer PRIMARY KEY);
        CREATE TABLE ${child} (id integer PRIMARY KEY, up integer REFERENCES ${parent} ${action}, note text);
        INSERT INTO ${parent} VALUES (9); INSERT INTO ${child} VALUES (9, 9, 'old')`);
      const sinks = await Sinks.open(t, db, [child, parent], { apply: true });
      const commit = async (children: string[], parents: string[]) => {
        await sinks.append(0, ...whole(...children), '\\C1');
        await sinks.append(1, ...whole(...parents), '\\C');
        await sinks.deliver();
        return db.sql(`SELECT parent.id || coalesce(' ' || note, '') FROM ${parent} parent
          LEFT JOIN ${child} ON up = parent.id ORDER BY 1`);
      };
      const loaded = ['\\X', put(1, { up: 1, note: 'a' }), put(2, { up: 2, note: 'b' })];
      t.deepEqual(await commit(loaded, ['\\X', ...puts(1, 4)]), ['1 a', '2 b', '3']);
      const children = [put(1, { up: 4 }), remove(2), put(5, { up: 5 }), remove(5)];
      const parents = [put(4), remove(1), remove(2), put(5), remove(5), remove(3), put(3)];
      t.deepEqual(await commit(children, parents), ['3', '4 a']);
    });
  }
}
