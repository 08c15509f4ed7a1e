/** Kills a job that mirrors the table of `bank.ts` to PostgreSQL, SQLite, Kafka and a file. */
import { deepStrictEqual, ok } from 'node:assert';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import {
  between,
  type Random,
  reasonOf,
  seededRandom,
  sleep,
  systemClock,
} from '../../../src/core/index.ts';
import type { Program } from '../../crash/program.ts';
import { until } from '../../helpers/poll.ts';
import type { Brokers } from '../kafka/brokers.ts';
import { Bank, comparable } from './bank.ts';
import { repeat, start } from './killed-job.ts';
import type { PostgresServer } from './server.ts';

/** A comparison reads whole mirrors, and would otherwise take the processor from the job. */
const COMPARISON_PAUSE_MS = 1000;

interface Setup {
  /** Of the table and the topic. */
  readonly name: string;
  readonly server: PostgresServer;
  readonly kafka: Pick<Brokers, 'client' | 'url'>;
  readonly program: Program;
  readonly folder: string;
  readonly seed: number;
}

interface Schedule {
  readonly kills: number;
  /** How long the table may keep changing before a kill. */
  readonly changeMsMax: number;
  /** The pause of the reader that looks for half a transaction. */
  readonly readPauseMs: number;
  /** What happens to the table after the last kill. */
  readonly lastEvents: readonly ('changeMany' | 'truncate' | 'addColumn')[];
  /** How long the mirrors may take to catch up. */
  readonly patienceMs?: number;
}

export class MirrorTrial {
  readonly #bank: Bank;
  readonly #server: PostgresServer;
  readonly #brokers: Setup['kafka'];
  readonly #program: Program;
  readonly #folder: string;
  readonly #random: Random;

  constructor({ name, server, kafka, program, folder, seed }: Setup) {
    this.#bank = new Bank(server, name, seededRandom(seed));
    this.#server = server;
    this.#brokers = kafka;
    this.#program = program;
    this.#folder = folder;
    this.#random = seededRandom(seed);
  }

  async run(schedule: Schedule): Promise<string> {
    const { kills, changeMsMax, readPauseMs, lastEvents, patienceMs = 180_000 } = schedule;
    const bank = this.#bank;
    await this.#create();
    const stopReading = repeat(async () => {
      await bank.readPostgres(`${bank.table}_copy`);
      bank.readSqlite(join(this.#folder, 'copy.db'));
      await sleep(systemClock, readPauseMs);
    });
    let job = start(this.#program, this.#folder, 'run', 'mirror.py');
    const untilEqual = () => this.#untilEqual(job.isRunning, patienceMs);
    try {
      for (let kill = 0; kill < kills; kill++) {
        await job.begun();
        // A later attempt must then delete keys that it has not written.
        if (kill === 1) await untilEqual();
        await this.#changeFor(between(this.#random, 0, changeMsMax), kill);
        job.child.kill('SIGKILL');
        await job.ends('SIGKILL');
        job = start(this.#program, this.#folder, 'run', 'mirror.py');
      }
      await job.begun();
      await untilEqual();
      for (const event of lastEvents) {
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
    const tables = [`${table}_copy`, checked].map((name) => this.#server.url(name));
    const sinks = [...tables, `sqlite:copy.db/${table}`, this.#brokers.url(table), 'copy.jsonl'];
    const script = [
      'import rainstorm',
      `changes = rainstorm.changes('${this.#server.directUrl(table)}', follow=True)`,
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
    const bank = this.#bank;
    const [rows, exact] = [await bank.sourceRows(), await bank.exactRows(bank.table)];
    let differing: string | null = null;
    const isEqual = async (): Promise<boolean> => {
      differing = await this.#differing(rows, exact);
      if (differing !== null) await sleep(systemClock, COMPARISON_PAUSE_MS);
      return differing === null || !isRunning();
    };
    await until(isEqual, { what: 'the mirrors', deadlineMs }).catch((error: unknown) => {
      throw new Error(`${differing} differs from its source: ${reasonOf(error)}`);
    });
  }

  async #differing(rows: readonly string[], exact: readonly string[]): Promise<string | null> {
    const bank = this.#bank;
    if (!isDeepStrictEqual(bank.sqliteRows(join(this.#folder, 'copy.db')), rows))
      return 'the SQLite table';
    const [copy] = await this.#server.sql(`SELECT to_regclass('${bank.table}_copy')`);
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
