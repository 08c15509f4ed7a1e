/**
 * Takes the records of a source in Python, which runs ahead in its process.
 *
 * 1. A step has whole `Records`, because only their ends have positions. The first may exceed `most`.
 * 2. While the source has nothing, a `wait` request stands, and no other request is sent.
 * 3. The source counts as reachable only once it has said that it is idle. Until then it may be
 *    waiting for a slow server, and not for new records.
 * 4. A step has a share for each table with records. One that ends a transaction also has a share for each table
 *    whose readers still await that end.
 */

import * as z from 'zod';
import { warning } from '../../core/index.ts';
import type { TableCopy } from '../../wire/index.ts';
import { failed } from '../external/errors.ts';
import { routeLines } from '../external/route-lines.ts';
import {
  joinRecords,
  type Source,
  type SourceOptions,
  type SourceRecords,
  type SourceStep,
  type TableRecords,
} from '../source.ts';
import { Splits } from '../splits.ts';
import { type PythonPosition, storedTables, tableState } from './python-position.ts';
import type { PythonProcess } from './python-process.ts';
import { PythonTable, type Share, share, type TableOptions } from './python-table.ts';

/** How long the last `committed` and `close` may take, at the end of the stream and otherwise. */
const FINISH_MS = 10_000;
const CLOSE_MS = 1000;

const reading = z.object({ splits: z.array(z.string()) });

const run = z.object({
  /** Their lines follow each other in the frame's data. */
  shares: z.array(share),
  /** After the last record, in a form that only the package reads. */
  position: z.string(),
  split: z.string().nullable(),
  transaction: z.enum(['open', 'ended']).nullable(),
  lag: z.number().nullable(),
  /** In seconds. */
  committedAt: z.number().nullable(),
  commits: z.int().nullable(),
  staleSince: z.record(z.string(), z.int()).nullish(),
});
type Run = z.output<typeof run>;

/** An idle notice without a split is about all of them. */
const splitNotice = z.object({ kind: z.enum(['idle', 'ended']), split: z.string().nullable() });
const copyNotice = z.object({
  kind: z.literal('copy'),
  table: z.int(),
  rows: z.number(),
  estimate: z.number().nullable(),
  isDone: z.boolean(),
});

export const taken = z.object({
  /** They precede the run. */
  notices: z.array(z.union([splitNotice, copyNotice])),
  run: run.nullable(),
  ended: z.boolean(),
});

export interface PythonSourceOptions {
  /** Further members of the frame `read`. */
  readonly request?: object;
  readonly tables: readonly TableOptions[];
  /** False if it has no last calls, so that its process can simply be killed. */
  readonly hasLastCalls: boolean;
  /** It may wait for new records without ever saying that it is idle. */
  readonly mayBlock?: boolean;
}

interface Opened {
  readonly position: PythonPosition;
  readonly tables: readonly PythonTable[];
  readonly splits: readonly string[];
  readonly hasLastCalls: boolean;
  readonly mayBlock: boolean;
}

export class PythonSource implements Source {
  readonly name: string;
  readonly isReplayable = false;
  readonly splits: Splits | undefined;
  position: PythonPosition;
  bytesRead = 0;
  isPastFirstEnd = false;
  isConnecting = true;
  copying: number | undefined;
  unreadSince: number | undefined;
  readonly #process: PythonProcess;
  readonly #task: SourceOptions;
  readonly #tables: readonly PythonTable[];
  /** The tables whose readers await the end of a transaction (4). */
  readonly #open: Set<PythonTable>;
  /** By the number of its source, each table of the copy that is under way. */
  readonly #copies = new Map<number, TableCopy>();
  readonly #hasLastCalls: boolean;
  readonly #mayBlock: boolean;
  /** The splits that have not ended, and whether each is idle. Without splits, there is one, null. */
  readonly #isIdle: Map<string | null, boolean>;
  /** The standing request (2). It stays if it fails, so that the next `take` throws. */
  #wait: { readonly error?: unknown } | null = null;
  #committed: string | null;
  #lag: { readonly records: number; readonly bytes: number } | null = null;
  #hasJustRead = false;

  private constructor(
    process: PythonProcess,
    task: SourceOptions,
    { position, tables, splits, hasLastCalls, mayBlock }: Opened,
  ) {
    const wanted = tables[0].spec.splits;
    this.name = process.url;
    this.position = position;
    this.splits = wanted && splits.length > 0 ? new Splits() : undefined;
    for (const split of splits) this.splits?.open(split);
    this.#process = process;
    this.#task = task;
    this.#tables = tables;
    this.#open = new Set(tables.filter(({ isNew }) => position.isInTransaction && !isNew));
    this.#hasLastCalls = hasLastCalls;
    this.#mayBlock = mayBlock;
    this.#isIdle = new Map((splits.length > 0 ? splits : [null]).map((split) => [split, false]));
    this.#committed = this.position.saved;
  }

  static async open(
    process: PythonProcess,
    task: SourceOptions,
    { request, tables: options, hasLastCalls, mayBlock = false }: PythonSourceOptions,
  ): Promise<PythonSource> {
    const position = (task.from as PythonPosition | null) ?? { saved: null };
    const tables = options.map((table) => new PythonTable(table, tableState(position, table)));
    const { head } = await process.call({
      kind: 'read',
      from: position.saved,
      tables: tables.map((table) => table.request),
      isGroup: tables[0].spec.readBy !== undefined,
      commits: position.commits ?? (options.some(({ needsOrder }) => needsOrder) ? 0 : null),
      staleSince: position.staleSince,
      ...request,
    });
    return new PythonSource(process, task, {
      ...reading.parse(head),
      position,
      tables,
      hasLastCalls,
      mayBlock,
    });
  }

  get copies(): readonly TableCopy[] | undefined {
    return this.#copies.size === 0 ? undefined : [...this.#copies.values()];
  }

  get isReachable(): boolean {
    // With splits, the engine knows which of them are idle.
    return this.#hasJustRead || this.splits !== undefined || this.#isAllIdle;
  }

  get hasGivenAll(): boolean {
    const knowsOfMore = this.isInTransaction || (this.#lag?.records ?? 0) > 0;
    return this.#mayBlock && !knowsOfMore;
  }

  get isInTransaction(): boolean {
    return this.position.isInTransaction === true;
  }

  async take(first: number, most: number): Promise<SourceStep> {
    this.#hasJustRead = false;
    if (this.#wait !== null && 'error' in this.#wait) throw this.#wait.error;
    if (this.#wait !== null) return { kind: 'waiting' };
    const { head, data } = await this.#process.call({ kind: 'take', most });
    const { notices, run, ended } = taken.parse(head);
    this.isConnecting &&= notices.length === 0 && run === null;
    for (const notice of notices) {
      if (notice.kind === 'copy') this.#noteCopy(notice);
      else this.#noteSplit(notice);
    }
    if (run !== null) return this.#step(first, run, data);
    if (ended && this.isInTransaction)
      throw failed({ url: this.name }, 'it has ended inside a transaction; fix its read()');
    if (ended) return { kind: 'end' };
    this.#awaitMore();
    return { kind: 'waiting' };
  }

  committed({ saved }: Partial<PythonPosition>): void {
    if (saved === undefined || saved === null || saved === this.#committed) return;
    this.#committed = saved;
    if (this.#hasLastCalls) this.#process.send({ kind: 'committed', position: saved });
  }

  async unreadBytes(): Promise<number> {
    return this.#lag?.bytes ?? 0;
  }

  async unreadRecords(): Promise<number | undefined> {
    return this.#lag?.records;
  }

  async confirm(): Promise<void> {}

  async finish(): Promise<void> {
    const problem = this.#hasLastCalls ? await this.#process.close(FINISH_MS) : null;
    if (problem === null) return;
    const message = warning('LAST_RECORDS_UNACKNOWLEDGED', { source: this.name, problem });
    await this.#task.warn?.({ topic: `last calls of ${this.name}`, message });
  }

  async close(): Promise<void> {
    await this.#process.close(this.#hasLastCalls ? CLOSE_MS : 0);
  }

  get #isAllIdle(): boolean {
    return [...this.#isIdle.values()].every(Boolean);
  }

  #noteCopy({ table, rows, estimate, isDone }: z.output<typeof copyNotice>): void {
    const { source } = this.#tables[table];
    this.#copies.set(source, { source, rows, isDone, ...(estimate !== null && { estimate }) });
    this.copying = [...this.#copies.values()].reduce((sum, copy) => sum + copy.rows, 0);
    // A source that copies is not idle, whatever it has said before.
    for (const split of this.#isIdle.keys()) this.#isIdle.set(split, false);
  }

  #noteSplit({ kind, split }: z.output<typeof splitNotice>): void {
    for (const name of split === null ? this.#isIdle.keys() : [split]) {
      if (kind === 'ended') this.#isIdle.delete(name);
      else this.#isIdle.set(name, true);
      if (name !== null && kind === 'ended') this.splits?.end(name);
      else if (name !== null) this.splits?.drain(name);
    }
    if (!this.#isAllIdle) return;
    this.isPastFirstEnd = true;
    this.unreadSince = undefined;
    this.#forgetCopies();
    this.#lag &&= { records: 0, bytes: 0 };
  }

  #awaitMore(): void {
    this.#wait = {};
    const arrived = (wait: { readonly error: unknown } | null): void => {
      this.#wait = wait;
      this.#task.arrived();
    };
    this.#process.call({ kind: 'wait' }).then(
      () => arrived(null),
      (error: unknown) => arrived({ error }),
    );
  }

  #forgetCopies(): void {
    this.#copies.clear();
    this.copying = undefined;
  }

  async #step(first: number, run: Run, text: Buffer): Promise<SourceRecords> {
    const { split, commits, staleSince } = run;
    const before = this.position;
    // A function's plain records belong to no transaction, so they end an open one.
    const transaction = run.transaction ?? (before.isInTransaction ? 'ended' : null);
    const isOpen = transaction === 'open';
    const wasSnapshot = before.snapshotBytes !== undefined;
    // Records without rows may end a snapshot.
    const isOfSnapshot = ({ isSnapshot, count }: Share): boolean =>
      isSnapshot || (count === 0 && wasSnapshot);
    const snapshotBytes = (before.snapshotBytes ?? 0) + text.length;
    const shares = this.#sharesOf(run, isOpen);
    const tables: TableRecords[] = [];
    let [next, at] = [first, 0];
    for (const share of shares) {
      const table = this.#tables[share.table];
      const beginsSnapshot = table.isNew && table.wantsChanges;
      const records = await table.recordsOf(share, text.subarray(at, at + share.bytes), next);
      const types = table.columns ?? share.columns ?? undefined;
      tables.push({
        ...records,
        source: table.source,
        ...(this.splits && split !== null && { split }),
        ...(transaction && {
          transaction: {
            hasEnded: !isOpen,
            beginsSnapshot,
            types,
            hasAllTypes: true,
            ...(beginsSnapshot && table.spec.types && table.columns && { hasNewTypes: true }),
          },
        }),
        ...(isOfSnapshot(share) && { isUnordered: true }),
        ...(isOfSnapshot(share) && !isOpen && table.spec.follow && { snapshotBytes }),
      });
      next += records.count;
      at += share.bytes;
    }
    this.position = {
      saved: run.position,
      ...(isOpen && { isInTransaction: true }),
      ...(isOpen && shares.some(isOfSnapshot) && { snapshotBytes }),
      ...(commits !== null && { commits }),
      ...(staleSince && { staleSince }),
      ...storedTables(this.#task.plan.id, this.#tables),
    };
    this.#noteStep(run, { count: next - first, bytes: text.length });
    if (this.#tables[0].spec.readBy === undefined && tables.length === 1) return tables[0];
    const step = tables.length > 0 ? joinRecords(tables) : await routeLines(this.#task, first, []);
    return { ...step, tables, rejected: tables.flatMap(({ rejected = [] }) => rejected) };
  }

  /** The shares of `run`, and empty ones for the other tables whose transaction it ends (4). */
  #sharesOf({ shares }: Run, isOpen: boolean): Share[] {
    const named = new Set(shares.map(({ table }) => this.#tables[table]));
    if (isOpen) {
      for (const table of named) this.#open.add(table);
      return shares;
    }
    const empty = {
      count: 0,
      bytes: 0,
      groups: [],
      isSnapshot: false,
      columns: null,
      newFields: [],
      rejected: [],
    };
    const others = [...this.#open].filter((table) => !named.has(table));
    this.#open.clear();
    return [
      ...shares,
      ...others.map((table) => ({ ...empty, table: this.#tables.indexOf(table) })),
    ];
  }

  #noteStep(
    { split, lag, committedAt }: Run,
    { count, bytes }: { count: number; bytes: number },
  ): void {
    this.#hasJustRead = true;
    this.#isIdle.set(split, false);
    if (split !== null) this.splits?.open(split);
    this.bytesRead += bytes;
    if (lag !== null)
      this.#lag = { records: lag, bytes: Math.ceil((lag * bytes) / Math.max(1, count)) };
    if (committedAt !== null) this.unreadSince = lag === 0 ? undefined : committedAt * 1000;
    this.copying = undefined;
    const areCopied = [...this.#copies.values()].every(({ isDone }) => isDone);
    if (areCopied && !this.isInTransaction) this.#forgetCopies();
  }
}
