/**
 * The way of results from the answers of a Python process to a table: the sink kernel, the output log and delivery as
 * shipped, under power cuts, outages and timeouts.
 *
 * R1 After each append, the table equals the source's table at the end of some transaction, and never an earlier one.
 * R2 Each row has the types with which it was answered.
 * R3 In the end, the table and the `keep: last` file of the same log both equal the source's table.
 */
import { isDeepStrictEqual } from 'node:util';
import { timedOut, unavailable } from '../../src/connectors/external/errors.ts';
import {
  type DeliveryBatch,
  type Destination,
  resultBlocks,
  tableOf,
} from '../../src/connectors/index.ts';
import {
  assert,
  between,
  type Random,
  seededRandom,
  silentLog,
  unit,
} from '../../src/core/index.ts';
import type { FileSystem } from '../../src/hydfs/index.ts';
import { type JobSink, outputFileName, planJob } from '../../src/job/index.ts';
import { formatSink } from '../../src/kernels/index.ts';
import { Delivery } from '../../src/worker/delivery/delivery.ts';
import { DeliveryLog } from '../../src/worker/delivery/delivery-log.ts';
import { fakeTable } from '../helpers/fake-table.ts';
import { sinkOf } from '../helpers/only-sink.ts';
import { openFiles, simDisk } from '../hydfs/helpers.ts';
import { specOf } from '../leader/helpers/specs.ts';
import { SimProcess, SimTime } from './hydfs-time.ts';

const TRANSACTIONS = 25;
const KEYS = 6;
const TYPES = ['', '{"v":"date"}', '{"v":"uuid"}'];
const ENDPOINT = { url: 'sim://table' };
const LIFE_MS_MAX = 400;

/** By key, the types and the line of a row. */
type Table = Map<string, string>;

interface Line {
  readonly text: string;
  readonly types: string;
}

export interface Outcome {
  readonly deletions: number;
  readonly cuts: number;
  /** Transactions whose lines were in several commits. */
  readonly spanning: number;
}

/** The answers of a process, and the source's table before them and after each transaction. */
function history(random: Random): { lines: Line[]; tables: Table[] } {
  const [lines, tables]: [Line[], Table[]] = [[], [new Map()]];
  let types = '';
  for (let number = 0; number < TRANSACTIONS; number++) {
    const table = new Map(tables[number]);
    const size = unit(random) < 0.5 ? 1 : between(random, 2, 9);
    for (let i = 0; i < size; i++) {
      const [id, choice] = [between(random, 0, KEYS), unit(random)];
      if (unit(random) < 0.15) types = TYPES[between(random, 0, TYPES.length)];
      if (size > 1 && (i === 0 || unit(random) < 0.3)) lines.push({ text: '\xffB', types });
      const put = `{"id": ${id}, "v": ${lines.length}}`;
      if (choice < 0.04) table.clear();
      else if (choice < 0.3) table.delete(`${id}`);
      else table.set(`${id}`, `${types} ${put}`);
      lines.push({
        text: choice < 0.04 ? '\xffX' : choice < 0.3 ? `\xffD{"id": ${id}}` : put,
        types,
      });
    }
    if (size > 1) lines.push({ text: '\xffE', types });
    tables.push(table);
  }
  return { lines, tables };
}

/** What one commit appends. Its lines come straight from the process, or through a pass-through stage. */
function committed(lines: readonly Line[], isForwarded: boolean): Uint8Array {
  const answered = lines.map(({ text, types }, i) => {
    if (isForwarded) return types === '' ? `${text}\n` : `\xffT${types}\t${text}\n`;
    return types === (lines[i - 1]?.types ?? '') ? `${text}\n` : `\xffT${types}\n${text}\n`;
  });
  const result = formatSink({
    ...{ answers: Buffer.from(answered.join(''), 'latin1'), count: lines.length, skip: 0 },
    ...{ form: 'records', format: 'value', log: 'keyed', controls: true, keyBy: ['id'] },
  });
  assert(result.kind === 'ok', 'the answers are well formed');
  return result.bytes;
}

/** A database that commits each batch with its progress. */
class SimTable {
  rows: Table = new Map();
  #delivered = 0;
  /** The index in `tables` that it has reached. */
  #reached = 0;
  readonly #tables: readonly Table[];
  readonly #random: Random;

  constructor(tables: readonly Table[], random: Random) {
    this.#tables = tables;
    this.#random = random;
  }

  open(process: SimProcess): Destination {
    const random = this.#random;
    const fail = (): void => {
      if (unit(random) < 0.08) throw (unit(random) < 0.5 ? timedOut : unavailable)(ENDPOINT, 'no');
    };
    return {
      delivered: this.#delivered,
      append: async (batch) => {
        await process.pause(between(random, 0, 15));
        fail();
        this.#apply(batch);
        await process.pause(between(random, 0, 15));
        fail();
        return [];
      },
      close: async () => {},
    };
  }

  #apply({ from, to, block }: DeliveryBatch): void {
    assert(block !== undefined && from === this.#delivered, 'a batch continues the previous one');
    for (let i = 0; i < block.count; i++) {
      const [operation, key] = [block.operationAt(i), `${block.keyAt(i)}`];
      if (operation === 'truncate') this.rows.clear();
      else if (operation === 'delete') this.rows.delete(key);
      else this.rows.set(key, `${block.typesAt(i)} ${block.at(i)}`);
    }
    this.#delivered = to;
    this.#reached = this.#tables.findIndex(
      (table, index) => index >= this.#reached && isDeepStrictEqual(table, this.rows),
    );
    assert(this.#reached >= 0, 'the table has whole transactions, with their types (R1, R2)');
  }
}

/** @throws if a rule is broken */
export async function deliverChanges(seed: number): Promise<Outcome> {
  const random = seededRandom(seed);
  const { lines, tables } = history(random);
  const groups: Line[][] = [];
  for (let at = 0; at < lines.length; at += groups[groups.length - 1].length) {
    groups.push(lines.slice(at, at + between(random, 1, 10)));
  }
  const commits = groups.map((group) => committed(group, seed % 2 === 0));
  const spec = specOf(1, [1]);
  const output = sinkOf(planJob('0af3', { ...spec, sink: { ...spec.sink, keep: 'last' } }));
  const [time, disk, table] = [new SimTime(), simDisk(seed), new SimTable(tables, random)];
  let [epoch, isDone] = [0, false];
  while (!isDone) {
    const process = new SimProcess(time, `attempt ${++epoch}`);
    const fs = await openFiles(disk.mount(), { clock: process.clock });
    attempt({ fs, output, process, epoch, commits, table, random }).then(
      () => {
        isDone = true;
      },
      (error: unknown) => process.ended || time.broken(error),
    );
    await time.until(() => isDone, between(random, 0, LIFE_MS_MAX));
    process.end();
    disk.crash();
  }
  const last = tables[TRANSACTIONS];
  assert(isDeepStrictEqual(table.rows, last), 'the table equals its source (R3)');
  const file = await fileRows(await openFiles(disk.mount()), output);
  assert(isDeepStrictEqual(file, last), 'the file equals its source (R3)');
  const ends = groups.map((group) => group.findLast(({ text }) => /^\xff[BE]/.test(text))?.text);
  return {
    deletions: lines.filter(({ text }) => text.startsWith('\xffD')).length,
    cuts: epoch - 1,
    spanning: ends.filter((text) => text === '\xffB').length,
  };
}

async function attempt(options: {
  readonly fs: FileSystem;
  readonly output: JobSink;
  readonly process: SimProcess;
  readonly epoch: number;
  readonly commits: readonly Uint8Array[];
  readonly table: SimTable;
  readonly random: Random;
}): Promise<void> {
  const { fs, output, process, epoch, commits, table, random } = options;
  const writer = await fs.openWriter(outputFileName(output), 'task', epoch, { create: true });
  const bound = fakeTable(output, async () => table.open(process));
  const delivery = new Delivery({
    ...{ output, epoch, fs, bound },
    limits: { bytes: between(random, 30, 400), records: between(random, 1, 8), waitMs: 5 },
    deliveryLog: await DeliveryLog.open(fs, output, epoch),
    host: { env: {}, clock: process.clock, log: silentLog },
    signal: new AbortController().signal,
  });
  const write = async (): Promise<void> => {
    for (let seq = writer.position.seq + 1; seq <= commits.length; seq++) {
      await process.pause(between(random, 0, 40));
      await writer.append({ seq, parts: [commits[seq - 1]] });
    }
    delivery.driver.flush({ isComplete: true });
  };
  await Promise.all([write(), delivery.run()]);
}

async function fileRows(fs: FileSystem, output: JobSink): Promise<Table> {
  const rows: Table = new Map();
  const table = await tableOf(fs, output);
  for await (const block of resultBlocks(table.pieces({ keyed: true }), 'keyed')) {
    for (let i = 0; i < block.count; i++) {
      rows.set(`${block.keyAt(i)}`, `${block.typesAt(i)} ${block.at(i)}`);
    }
  }
  return rows;
}
