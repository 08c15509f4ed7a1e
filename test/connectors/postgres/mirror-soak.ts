/** The soak of mirrors; see `npm run soak -- mirror`, and `bank.ts` for the changes and their invariant. */
import { deepStrictEqual, match, ok } from 'node:assert';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { between, reasonOf, seededRandom, sleep, systemClock } from '../../../src/core/index.ts';
import { type Patch, type Program, Workshop } from '../../crash/program.ts';
import { until } from '../../helpers/poll.ts';
import { Brokers } from '../kafka/brokers.ts';
import { Bank, comparable } from './bank.ts';
import { repeat, start } from './killed-job.ts';
import { PostgresServer } from './server.ts';

/** Each takes a guard out, and must be noticed. */
const PLANTS: Readonly<Record<string, Patch & { readonly noticed: RegExp }>> = {
  'only a commit ends a transaction': {
    file: 'connectors/postgres/source/change-stream.ts',
    from: 'step.take(isBetweenTransactions(this.#taken))',
    to: 'step.take(true)',
    noticed: /half of a transaction/,
  },
  'a changed key keeps its row': {
    file: 'connectors/sql/batch-writer.ts',
    from: "if (operation === 'move')",
    to: 'if (false)',
    noticed: /differs from its source/,
  },
  'an unreported change makes the source copy the table again': {
    file: 'connectors/postgres/source/table-watch.ts',
    from: 'return { ...marks, stale };',
    to: 'return marks;',
    noticed: /differs from its source/,
  },
  'a truncation deletes the keys that the topic has': {
    file: 'connectors/kafka/sink/live-keys.ts',
    from: 'live.apply(index, each);',
    to: 'void each;',
    noticed: /the topic differs from its source/,
  },
};

const words = process.argv.slice(2);
const [kills = 30, seed = 1] = words.filter((word) => !word.startsWith('--')).map(Number);
const server = new PostgresServer();

class Trial {
  readonly #bank: Bank;
  readonly #brokers: Brokers;
  readonly #program: Program;
  readonly #folder: string;
  readonly #random = seededRandom(seed);

  constructor(name: string, brokers: Brokers, program: Program) {
    this.#bank = new Bank(server, name, seededRandom(seed));
    this.#brokers = brokers;
    this.#program = program;
    this.#folder = mkdtempSync(join(brokers.dir, 'job-'));
  }

  /** @param patienceMs how long the mirrors may take to catch up */
  async run(times: number, patienceMs: number): Promise<string> {
    const bank = this.#bank;
    await this.#create();
    const stopReading = repeat(async () => {
      await bank.readPostgres(`${bank.table}_copy`);
      bank.readSqlite(join(this.#folder, 'copy.db'));
      await sleep(systemClock, 20);
    });
    let job = start(this.#program, this.#folder, 'run', 'mirror.py');
    try {
      for (let kill = 0; kill < times; kill++) {
        await job.begun();
        await this.#changeFor(between(this.#random, 0, 3000), kill);
        job.child.kill('SIGKILL');
        await job.ends('SIGKILL');
        job = start(this.#program, this.#folder, 'run', 'mirror.py');
      }
      await job.begun();
      const untilEqual = () => this.#untilEqual(job.isRunning, patienceMs);
      await untilEqual();
      for (const event of ['changeMany', 'truncate', 'addColumn', 'addColumn'] as const) {
        await bank[event]();
        await bank.change(20);
        await untilEqual();
      }
      await start(this.#program, this.#folder, 'stop', 'mirror').ends(0);
      await job.ends(0);
    } finally {
      job.child.kill('SIGKILL');
      await stopReading();
    }
    return this.#conclude();
  }

  async #create(): Promise<void> {
    const { table, checked } = this.#bank;
    await this.#bank.create();
    const compacted = {
      'cleanup.policy': 'compact',
      'segment.ms': '2000',
      'min.cleanable.dirty.ratio': '0.01',
    };
    await this.#brokers.client.create(table, 3, compacted);
    const tables = [`${table}_copy`, checked].map((name) => server.url(name));
    const sinks = [...tables, `sqlite:copy.db/${table}`, this.#brokers.url(table), 'copy.jsonl'];
    const script = [
      'import rainstorm',
      `changes = rainstorm.changes('${server.directUrl(table)}', follow=True)`,
      ...sinks.map((sink) => `changes.to('${sink}', apply=True)`),
      'rainstorm.run()\n',
    ];
    writeFileSync(join(this.#folder, 'mirror.py'), script.join('\n'));
  }

  async #changeFor(ms: number, kill: number): Promise<void> {
    const bank = this.#bank;
    const deadline = systemClock.now() + ms;
    if (kill % 4 === 1) await bank.truncate();
    if (kill % 8 === 2) await bank.changeMany();
    if (kill % 10 === 9) await bank.addColumn();
    while (systemClock.now() < deadline) {
      await bank.change(5);
      await sleep(systemClock, 50);
    }
  }

  async #untilEqual(isRunning: () => true, deadlineMs: number): Promise<void> {
    let differing: string | null = null;
    const isEqual = async (): Promise<boolean> => {
      differing = await this.#differing();
      return differing === null || !isRunning();
    };
    await until(isEqual, { what: 'the mirrors', deadlineMs }).catch((error: unknown) => {
      throw new Error(`${differing} differs from its source: ${reasonOf(error)}`);
    });
  }

  async #differing(): Promise<string | null> {
    const bank = this.#bank;
    const [rows, exact] = [await bank.sourceRows(), await bank.exactRows(bank.table)];
    if (!isDeepStrictEqual(bank.sqliteRows(join(this.#folder, 'copy.db')), rows))
      return 'the SQLite table';
    const [copy] = await server.sql(`SELECT to_regclass('${bank.table}_copy')`);
    if (copy === 'NULL') return 'the missing table';
    for (const table of [copy, bank.checked])
      if (!isDeepStrictEqual(await bank.exactRows(table), exact)) return table;
    const messages = await this.#brokers.client.consume(bank.table);
    const latest = new Map(messages.map(({ key, value }) => [key, value]));
    const live = [...latest.values()].flatMap((value) => (value === null ? [] : JSON.parse(value)));
    return isDeepStrictEqual(comparable(live), rows) ? null : 'the topic';
  }

  async #conclude(): Promise<string> {
    const bank = this.#bank;
    const rows = await bank.sourceRows();
    const lines = readFileSync(join(this.#folder, 'copy.jsonl'), 'utf8').split('\n').slice(0, -1);
    deepStrictEqual(
      comparable(lines.map((line) => JSON.parse(line))),
      rows,
      'the file differs from its source',
    );
    await bank.readCommits();
    ok(
      bank.violations.length === 0,
      `a reader has seen half of a transaction: ${bank.violations[0]}`,
    );
    return `5 mirrors equal their source's ${rows.length} rows, and ${bank.reads} reads saw whole transactions`;
  }
}

const workshop = new Workshop();
const brokers = await Brokers.start(1);
try {
  await server.start();
  if (words.includes('--plants')) {
    const patches = Object.fromEntries(
      Object.entries(PLANTS).map(([guard, patch]) => [guard, [patch]]),
    );
    for (const [i, [guard, program]] of Object.entries(
      await workshop.buildAll(patches),
    ).entries()) {
      const outcome = await new Trial(`planted_${i}`, brokers, program)
        .run(0, 40_000)
        .catch(reasonOf);
      match(outcome, PLANTS[guard].noticed, `unnoticed: ${guard}; ${outcome}`);
      console.log(`noticed: ${guard} (${outcome})`);
    }
  } else {
    const outcome = await new Trial('accounts', brokers, await workshop.build()).run(
      kills,
      180_000,
    );
    console.log(`seed ${seed}, ${kills} kills: ${outcome}`);
  }
} finally {
  await brokers.close();
  workshop.close();
  await server.remove();
}
