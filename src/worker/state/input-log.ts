/**
 * Recovers the state that a Python stream keeps in its own variables. The engine cannot see that
 * state, so it logs the task's input from the first batch that changed it, and replays the log into
 * every new process. Aggregates are restored to that first batch, and replay does the rest.
 *
 *   entry = header length (u32, little endian) | header (JSON) | block
 *
 * I1. An entry is durable before its batch commits, and the commit adds the batch to the task's
 *     `logged` count. That count alone says how much of the log is valid, whatever the commit
 *     strategy is. A task whose count is 0 does not touch the file.
 * I2. Entries are numbered by that count. An attempt that dies leaves entries that never committed;
 *     a later entry replaces all entries from its own position on.
 * I3. Once a batch is logged, so is every later one.
 * I4. A record that raised may have changed the state first, so it is replayed too. Replay omits
 *     records that killed the process, and dead letters that the user has asked to retry.
 * I5. Replay gives each record the tags that it had, so a batch is split where a record is omitted.
 * I6. A scheduled run first replays the valid entries of the runs before it, without their markers.
 */
import { failpoint, fault } from '../../core/index.ts';
import { type FileSystem, type FileWriter, lengthOf } from '../../hydfs/index.ts';
import { earlierInputFileName, hasGoneOn, inputLogFileName, taskName } from '../../job/index.ts';
import {
  type BatchAnswer,
  type BatchTags,
  type InputBatch,
  tagsAfter,
} from '../../operator/index.ts';
import type { StagedBatch } from '../commits/staged-batch.ts';
import type { TaskContext } from '../tasks/task-context.ts';
import { claimReaders, startsWithOneReader } from './reader-claim.ts';

interface Header {
  /** The task's `logged` count before this entry. */
  readonly position: number;
  readonly count: number;
  /** Indexes in the block. */
  readonly killers: readonly number[];
  /** Indexes in the block, with the ids of their dead letters. */
  readonly raised: readonly (readonly [index: number, id: string])[];
  /** A value failed whose record had other results, or is unknown. Replay may attribute it differently. */
  readonly hasPartialFailure: boolean;
  readonly tags?: BatchTags | undefined;
}

/** The answers for part of a batch. */
export interface AnsweredInput {
  /** A copy of the records of the part. */
  readonly block: () => Promise<Uint8Array>;
  /** The index of the part's first record in the batch. */
  readonly first: number;
  readonly answer: BatchAnswer;
  /** The tags of the whole batch. */
  readonly tags?: BatchTags | undefined;
}

export interface InputLogOptions {
  readonly context: TaskContext;
  /** The task's committed `logged` count. */
  readonly length: number;
  /** Called once, before the first batch that depends on the log commits. */
  readonly started: () => void;
}

export class InputLog {
  readonly #options: InputLogOptions;
  #length: number;
  #writer: FileWriter | null = null;
  #seq = 0;

  constructor(options: InputLogOptions) {
    this.#options = options;
    this.#length = options.length;
  }

  /** The number of records logged. They are the last ones that the task has consumed. */
  get length(): number {
    return this.#length;
  }

  /** Fences earlier attempts, if they have logged anything. */
  async recover(): Promise<void> {
    if (this.#length > 0) await this.#open();
  }

  /** Logs the input of `staged` if it is needed (I3), and returns the batch to commit. Call in commit order. */
  async log(
    staged: StagedBatch,
    { block, first, answer, tags }: AnsweredInput,
  ): Promise<StagedBatch> {
    if (this.#length === 0 && answer.hasOwnState !== true) return staged;
    if (this.#length === 0) await this.#claim();
    const writer = this.#writer ?? (await this.#open());
    const { count, dead } = answer;
    const header: Header = {
      position: this.#length,
      count,
      killers: dead.filter(({ raised }) => raised !== true).map(({ index }) => index - first),
      raised: dead.flatMap((input, i) =>
        input.raised === true && !hasGoneOn(input)
          ? [[input.index - first, staged.deaths[i].id]]
          : [],
      ),
      hasPartialFailure: dead.some(hasGoneOn) || answer.detached !== undefined,
      tags: tagsAfter(tags, first),
    };
    this.#seq += 1;
    await writer.append({ seq: this.#seq, parts: [encodeHeader(header), await block()] });
    failpoint('task.input-logged');
    this.#length += count;
    const { changes: _, counted = [], ...rest } = staged;
    return { ...rest, counted: [...counted, ['logged', count]] };
  }

  /** Whether `replay` has anything to give. */
  async hasInput(): Promise<boolean> {
    return this.#length > 0 || (await this.#earlierInput()) !== null;
  }

  /**
   * The logged input. Call it when everything that was logged has committed.
   * @param retried ids of the dead letters that are being retried (I4)
   */
  async *replay(retried: ReadonlySet<string>): AsyncGenerator<InputBatch> {
    const { attempt, services, plan } = this.#options.context;
    const earlier = await this.#earlierInput();
    if (earlier !== null) yield* this.#batches(entriesOf(services.fs, earlier), new Set());
    if (this.#length === 0) return;
    const name = inputLogFileName(attempt);
    const { valid, records } = await validEntries(services.fs, name, this.#length);
    if (records !== this.#length) {
      const reason = `its input log has ${records} records`;
      const operator = taskName(plan, attempt);
      throw fault('OPERATOR_REBUILD_FAILED', { operator, inputs: this.#length, reason, trace: '' });
    }
    yield* this.#batches(entriesOf(services.fs, name, valid), retried);
  }

  /** The name of the file with the input of earlier runs, if this job continues any (I6). */
  async #earlierInput(): Promise<string | null> {
    const { plan, services } = this.#options.context;
    const name = earlierInputFileName(plan.id);
    return plan.spec.continuesVariables && (await lengthOf(services.fs, name)) ? name : null;
  }

  async *#batches(
    entries: AsyncIterable<Entry>,
    retried: ReadonlySet<string>,
  ): AsyncGenerator<InputBatch> {
    const { kernels } = this.#options.context.services;
    for await (const { header, block } of entries) {
      const omitted = header.raised.filter(([, id]) => retried.has(id)).map(([place]) => place);
      for (const { skip, until } of runsBetween([...header.killers, ...omitted], header.count)) {
        const { text, count } = await kernels.run('ingest', {
          block,
          skip,
          until,
          form: 'records',
        });
        const raising = header.raised.filter(([place]) => place >= skip && place < until);
        const failures = header.hasPartialFailure ? count : raising.length;
        yield { text, count, failures, tags: tagsAfter(header.tags, skip) };
      }
    }
  }

  /** @throws OPERATOR_STATE_UNDECLARED if other readers may have had input */
  async #claim(): Promise<void> {
    const { plan, attempt, services } = this.#options.context;
    if (!startsWithOneReader(plan, attempt.stage)) return;
    if (await claimReaders(services.fs, attempt, 'own-state')) return;
    const operator = taskName(plan, attempt);
    const reason = 'the stage has been scaled to several tasks';
    throw fault('OPERATOR_STATE_UNDECLARED', { operator, step: 'its own variables', reason });
  }

  async #open(): Promise<FileWriter> {
    const { attempt, services } = this.#options.context;
    const name = inputLogFileName(attempt);
    this.#writer = await services.fs.openWriter(name, 'task', attempt.epoch, { create: true });
    this.#seq = this.#writer.position.seq;
    this.#options.started();
    return this.#writer;
  }
}

interface Entry {
  readonly index: number;
  readonly header: Header;
  readonly block: Uint8Array;
}

/** @param only the indexes of the wanted entries; all by default */
async function* entriesOf(
  fs: FileSystem,
  name: string,
  only?: ReadonlySet<number>,
): AsyncGenerator<Entry> {
  for await (const { kind, index, data } of fs.entries(name)) {
    if (kind !== 'append' || only?.has(index) === false) continue;
    const bytes = Buffer.from(data.buffer, data.byteOffset, data.length);
    const end = 4 + bytes.readUInt32LE(0);
    const header: Header = JSON.parse(bytes.toString('utf8', 4, end));
    yield { index, header, block: new Uint8Array(bytes.subarray(end)) };
  }
}

/** The indexes of the entries that have committed if `logged` is `length` (I1, I2), and how many records they have. */
async function validEntries(
  fs: FileSystem,
  name: string,
  length: number,
): Promise<{ valid: Set<number>; records: number }> {
  const chain: { index: number; position: number; count: number }[] = [];
  for await (const { index, header } of entriesOf(fs, name)) {
    const { position, count } = header;
    while ((chain.at(-1)?.position ?? -1) >= position) chain.pop();
    if (position < length) chain.push({ index, position, count });
  }
  const records = chain.reduce((sum, { count }) => sum + count, 0);
  return { valid: new Set(chain.map(({ index }) => index)), records };
}

/**
 * Creates the file `to` with the input of earlier runs (I6).
 * @param logs input logs with their tasks' final `logged` counts, or files like `to`
 */
export async function copyLoggedInput(
  fs: FileSystem,
  to: string,
  logs: readonly { readonly name: string; readonly logged?: number }[],
): Promise<void> {
  const writer = await fs.openWriter(to, 'submit', 1, { create: true });
  let seq = 0;
  for (const { name, logged } of logs) {
    const found = logged === undefined ? undefined : await validEntries(fs, name, logged);
    for await (const { header, block } of entriesOf(fs, name, found?.valid)) {
      if (header.tags?.marker) continue;
      seq += 1;
      await writer.append({ seq, parts: [encodeHeader(header), block] });
    }
  }
}

/** The ranges of `count` records that lie between the `omitted` ones (I5). */
function runsBetween(omitted: readonly number[], count: number): { skip: number; until: number }[] {
  const ends = [...omitted].sort((a, b) => a - b).concat(count);
  const runs = ends.map((until, i) => ({ skip: i === 0 ? 0 : ends[i - 1] + 1, until }));
  return runs.filter(({ skip, until }) => skip < until);
}

function encodeHeader(header: Header): Uint8Array {
  const bytes = Buffer.from(`    ${JSON.stringify(header)}`);
  bytes.writeUInt32LE(bytes.length - 4);
  return bytes;
}
