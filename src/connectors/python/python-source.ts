/**
 * Takes the records of a source in Python, which runs ahead in its process.
 *
 * 1. A step has whole `Records`, because only their ends have positions. The first may exceed `most`.
 * 2. While the source has nothing, a `wait` request stands, and no other request is sent.
 * 3. The source counts as reachable only once it has said that it is idle. Until then it may be
 *    waiting for a slow server, and not for new records.
 */

import * as z from 'zod';
import { warning } from '../../core/index.ts';
import { type FieldTypes, parseType } from '../../job/index.ts';
import { LINE_BYTES_MAX } from '../../tuples/index.ts';
import { failed } from '../external/errors.ts';
import { routeOrReject, routeText } from '../external/route-lines.ts';
import type { Source, SourceOptions, SourceRecords, SourceStep } from '../source.ts';
import { Splits } from '../splits.ts';
import type { PythonProcess } from './python-process.ts';

const LINE_FEED = 10;
/** How long the last `committed` and `close` may take, at the end of the stream and otherwise. */
const FINISH_MS = 10_000;
const CLOSE_MS = 1000;

const reading = z.object({ splits: z.array(z.string()) });

const run = z.object({
  count: z.int(),
  /** After the last record, in a form that only the package reads. */
  position: z.string(),
  split: z.string().nullable(),
  transaction: z.enum(['open', 'ended']).nullable(),
  isSnapshot: z.boolean(),
  lag: z.number().nullable(),
  columns: z.record(z.string(), z.string()).nullable(),
  rejected: z.array(z.object({ id: z.string(), value: z.string(), reason: z.string() })),
});
type Run = z.output<typeof run>;

export const taken = z.object({
  /** They precede the run. An idle notice without a split is about all of them. */
  notices: z.array(z.object({ kind: z.enum(['idle', 'ended']), split: z.string().nullable() })),
  run: run.nullable(),
  ended: z.boolean(),
});

interface PythonPosition {
  readonly saved: string | null;
  readonly isInTransaction?: true;
  /** Inside a snapshot, its size so far. */
  readonly snapshotBytes?: number;
  /** The types, if the source has given others than at submission. */
  readonly columns?: FieldTypes;
}

export interface PythonSourceOptions {
  /** Further members of the frame `read`. */
  readonly request?: object;
  /** False if it has no last calls, so that its process can simply be killed. */
  readonly hasLastCalls: boolean;
}

export class PythonSource implements Source {
  readonly name: string;
  readonly isReplayable = false;
  readonly splits: Splits | undefined;
  position: PythonPosition;
  bytesRead = 0;
  isPastFirstEnd = false;
  isConnecting = true;
  readonly #process: PythonProcess;
  readonly #task: SourceOptions;
  readonly #hasLastCalls: boolean;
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
    { splits, hasLastCalls }: { readonly splits: string[]; readonly hasLastCalls: boolean },
  ) {
    const wanted = task.plan.spec.sources[task.index].splits;
    this.name = process.url;
    this.position = (task.from as PythonPosition | null) ?? { saved: null };
    this.splits = wanted && splits.length > 0 ? new Splits() : undefined;
    for (const split of splits) this.splits?.open(split);
    this.#process = process;
    this.#task = task;
    this.#hasLastCalls = hasLastCalls;
    this.#isIdle = new Map((splits.length > 0 ? splits : [null]).map((split) => [split, false]));
    this.#committed = this.position.saved;
  }

  static async open(
    process: PythonProcess,
    task: SourceOptions,
    { request, hasLastCalls }: PythonSourceOptions,
  ): Promise<PythonSource> {
    const { types, connector } = task.plan.spec.sources[task.index];
    const from = task.from as PythonPosition | null;
    const { head } = await process.call({
      kind: 'read',
      from: from?.saved ?? null,
      columns: from?.columns ?? types ?? null,
      wantsChanges: connector?.options.envelope === true,
      ...request,
    });
    return new PythonSource(process, task, { ...reading.parse(head), hasLastCalls });
  }

  get isReachable(): boolean {
    // With splits, the engine knows which of them are idle.
    return this.#hasJustRead || this.splits !== undefined || this.#isAllIdle;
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
    for (const notice of notices) this.#note(notice);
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

  #note({ kind, split }: z.output<typeof taken>['notices'][number]): void {
    for (const name of split === null ? this.#isIdle.keys() : [split]) {
      if (kind === 'ended') this.#isIdle.delete(name);
      else this.#isIdle.set(name, true);
      if (name !== null && kind === 'ended') this.splits?.end(name);
      else if (name !== null) this.splits?.drain(name);
    }
    if (!this.#isAllIdle) return;
    this.isPastFirstEnd = true;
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

  async #step(first: number, run: Run, text: Buffer): Promise<SourceRecords> {
    const { split, lag, count } = run;
    const before = this.position;
    // A function's plain records belong to no transaction, so they end an open one.
    const transaction = run.transaction ?? (before.isInTransaction && 'ended');
    const columns = run.columns ? checkedColumns(this.name, run.columns) : before.columns;
    const records = await this.#route(first, run, { text, columns });
    // Records without rows may end a snapshot.
    const isSnapshot = run.isSnapshot || (count === 0 && before.snapshotBytes !== undefined);
    const snapshotBytes = (before.snapshotBytes ?? 0) + text.length;
    const isOpen = transaction === 'open';
    this.position = {
      saved: run.position,
      ...(isOpen && { isInTransaction: true }),
      ...(isOpen && isSnapshot && { snapshotBytes }),
      ...(columns && { columns }),
    };
    this.#hasJustRead = true;
    this.#isIdle.set(split, false);
    if (split !== null) this.splits?.open(split);
    this.bytesRead += text.length;
    if (lag !== null)
      this.#lag = { records: lag, bytes: Math.ceil((lag * text.length) / Math.max(1, count)) };
    const { connector, follow } = this.#task.plan.spec.sources[this.#task.index];
    const beginsSnapshot = before.saved === null && connector?.options.envelope === true;
    return {
      ...records,
      ...(this.splits && split !== null && { split }),
      ...(transaction && { transaction: { hasEnded: !isOpen, beginsSnapshot, types: columns } }),
      ...(isSnapshot && { isUnordered: true }),
      ...(isSnapshot && !isOpen && follow && { snapshotBytes }),
    };
  }

  async #route(
    first: number,
    { count, rejected }: Run,
    { text, columns }: { readonly text: Buffer; readonly columns: FieldTypes | undefined },
  ): Promise<SourceRecords> {
    const routing = { ...this.#task, types: columns };
    const idOf = (index: number): string => `${this.name}@${first + index}`;
    const records =
      text.length <= LINE_BYTES_MAX
        ? await routeText(routing, first, { text, lines: count })
        : await routeOrReject(routing, first, { lines: linesOf(text), idOf });
    const unread = rejected.map((record) => ({ ...record, id: record.id || idOf(0) }));
    return { ...records, rejected: [...unread, ...(records.rejected ?? [])] };
  }
}

/** @throws CONNECTOR_FAILED */
export function checkedColumns(url: string, columns: FieldTypes): FieldTypes {
  const [name, type] = Object.entries(columns).find(([, text]) => parseType(text) === null) ?? [];
  if (name === undefined) return columns;
  const remedy =
    'use one such as int64, double, string, decimal(9,2) or timestamptz (see `rainstorm help types`)';
  throw failed({ url }, `it declares the unknown type '${type}' for the column ${name}; ${remedy}`);
}

function linesOf(data: Buffer): Buffer[] {
  const lines: Buffer[] = [];
  for (let at = 0, end = data.indexOf(LINE_FEED); end >= 0; end = data.indexOf(LINE_FEED, at)) {
    lines.push(data.subarray(at, end));
    at = end + 1;
  }
  return lines;
}
