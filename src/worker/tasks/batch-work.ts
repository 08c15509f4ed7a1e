/**
 * What the kernels do for a batch: operator text out of its blocks, and out of the answers what is to
 * be made durable.
 *
 * Texts, answers and merged blocks belong to one batch and are given back when it has no more use for
 * them: a text when all of it is answered, answers when the outputs are made. Blocks that arrived or
 * that are kept have other users.
 */
import type { InputNames } from '../../connectors/index.ts';
import { type Clock, fault, spareBytes, truncate } from '../../core/index.ts';
import { type FieldRef, hasGoneOn, type JobWarning, type SinkFormat } from '../../job/index.ts';
import type { AnswerFault, KernelPool, TupleRoutes } from '../../kernels/index.ts';
import type { BatchAnswer, LastFailure, LastWords, NamedCount } from '../../operator/index.ts';
import { decodeBlock, lastBlock, numbersOfTasks, type TextForm } from '../../tuples/index.ts';
import type { InputBatch } from '../channels/inbox.ts';
import type {
  ConsumedInput,
  StagedBatch,
  StagedDeath,
  StagedOutput,
} from '../commits/staged-batch.ts';

/** Characters of a result that a sentence shows. */
const RESULT_CHARS_MAX = 200;

/** Where outputs go: partitioned over the tasks that consume them, or as lines into the destination. */
export type OutputShape =
  | { readonly kind: 'partition'; readonly routes: TupleRoutes }
  | {
      readonly kind: 'lines';
      readonly format: SinkFormat;
      readonly columns: readonly string[];
      readonly objectsOnly?: boolean;
      readonly keyed: boolean;
      readonly keyBy: readonly FieldRef[];
    };

export interface BatchWorkOptions {
  readonly clock: Clock;
  readonly kernels: KernelPool;
  /** where the outputs of the next batch go */
  readonly shape: () => OutputShape;
  /** how the texts of the operator are written */
  readonly form: TextForm;
  /** keep the inputs in the log, to rebuild the operator's state */
  readonly keepsInputs: boolean;
  /** the operator tells each task behind it the newest time */
  readonly marks: boolean;
  /** for tuple ids in dead letters and errors */
  readonly names: InputNames;
  /** resolves when the warnings are durable */
  readonly storeWarnings: (warnings: readonly JobWarning[]) => Promise<void>;
  /** for messages */
  readonly taskName: string;
  readonly stage: number;
  readonly index: number;
}

/** The inputs of a batch in one block, and as operator text. */
export interface PreparedBatch {
  readonly block: Uint8Array;
  /** the block was made for this batch alone */
  readonly merged: boolean;
  readonly text: Uint8Array;
  readonly tuples: number;
  /** see `InputBatch` of the operator */
  readonly marks?: readonly string[];
  /** where its outputs go, whatever is decided meanwhile */
  readonly shape: OutputShape;
}

/** Some answers, and the tuples of a block that they belong to. */
interface Answered {
  readonly shape: OutputShape;
  readonly block: Uint8Array;
  /** tuples of the block before the first one answered here */
  readonly from: number;
  /** tuples of the block that have no part in the answers */
  readonly dead?: readonly number[];
  readonly count: number;
  readonly answers: Uint8Array;
}

interface Shaped {
  readonly outputs: StagedOutput[];
  readonly out: number;
  readonly filtered: number;
  readonly missing: readonly number[];
}

export class BatchWork {
  readonly #options: BatchWorkOptions;
  /** those for the newest slot table */
  #marks: { readonly slots: Uint16Array; readonly marks: readonly string[] } | null = null;

  constructor(options: BatchWorkOptions) {
    this.#options = options;
  }

  /** @throws TUPLE_HAS_NEWLINE */
  async prepare(batch: InputBatch): Promise<PreparedBatch> {
    const { kernels, taskName, form } = this.#options;
    const shape = this.#options.shape();
    const [first] = batch.blocks;
    const only = batch.blocks.length === 1 && first.skip === 0 && first.until === undefined;
    const block = only ? first.bytes : await kernels.run('merge', { blocks: batch.blocks });
    const ingested = await kernels.run('ingest', { block, skip: 0, form });
    const [unspeakable] = ingested.unspeakable;
    if (unspeakable !== undefined) {
      const tuple = await this.#idOf(block, unspeakable);
      throw fault('TUPLE_HAS_NEWLINE', { task: taskName, tuple });
    }
    const { text } = ingested;
    return { block, merged: !only, text, tuples: batch.tuples, shape, ...this.#marksFor(shape) };
  }

  #marksFor(shape: OutputShape): Pick<PreparedBatch, 'marks'> {
    if (!this.#options.marks || shape.kind !== 'partition') return {};
    const { slots } = shape.routes;
    if (this.#marks?.slots !== slots) this.#marks = { slots, marks: numbersOfTasks(slots) };
    return { marks: this.#marks.marks };
  }

  /** What `answer` makes of the tuples of a batch from number `from` on. */
  async stage(
    { block, tuples, shape }: PreparedBatch,
    answer: BatchAnswer,
    from: number,
    inputs: readonly ConsumedInput[],
  ): Promise<StagedBatch> {
    const { count, answers, dead } = answer;
    // outputs that do not tell their inputs are given to those that did not fail
    const silent = this.#options.form === 'records' ? dead.map(({ index }) => index) : [];
    const alive = count - silent.length;
    const selection = { shape, block, from, dead: alive === 0 ? [] : silent };
    const shaped = await this.#shape({ ...selection, count: alive, answers });
    spareBytes.give(answers);
    await this.#storeWarnings(answer.counted);
    const isWhole = count === tuples;
    return {
      inputs,
      outputs: shaped.outputs,
      deaths: dead.length === 0 ? [] : await this.#deaths(block, answer),
      keep: this.#options.keepsInputs
        ? {
            block: isWhole ? block : await this.cut(block, from, from + count),
            dead: dead.filter((input) => !hasGoneOn(input)).map(({ index }) => index - from),
          }
        : null,
      ...(answer.changes === undefined ? {} : { changes: answer.changes }),
      ...(answer.counted === undefined ? {} : { counted: answer.counted }),
      tuplesIn: count,
      tuplesOut: shaped.out,
      filtered: shaped.filtered - (dead.length - silent.length),
      missing: shaped.missing,
    };
  }

  /** Nothing of the batch is needed any more. */
  release({ block, merged, text }: PreparedBatch): void {
    if (text.buffer !== block.buffer) spareBytes.give(text);
    if (merged && !this.#options.keepsInputs) spareBytes.give(block);
  }

  /** The last batch of the task: what its operator answered after the end of its input. */
  async stageLast({ outputs: last, failed, counted = [] }: LastWords): Promise<StagedBatch> {
    const { stage, index } = this.#options;
    const shape = this.#options.shape();
    const outputs: StagedOutput[] = [];
    let missing: readonly number[] = [];
    let first = 0;
    for (const { answers, count } of last) {
      const block = lastBlock({ stage, index, first, count });
      const shaped = await this.#shape({ shape, block, from: 0, count, answers });
      outputs.push(...shaped.outputs);
      missing = shaped.missing.map((lacking, field) => lacking + (missing[field] ?? 0));
      first += count;
    }
    await this.#storeWarnings(counted);
    const counts = { tuplesIn: 0, tuplesOut: first, filtered: 0, missing };
    const deaths = failed.length === 0 ? [] : await this.#lastDeaths(failed, first);
    return { inputs: [], outputs, deaths, keep: null, counted, ...counts, isLast: true };
  }

  async #storeWarnings(counted: readonly NamedCount[] = []): Promise<void> {
    const warnings = counted.flatMap(([, , warning]) => warning ?? []);
    if (warnings.length > 0) await this.#options.storeWarnings(warnings);
  }

  /** A new block with the records from `skip` up to `until`. */
  cut(bytes: Uint8Array, skip: number, until: number): Promise<Uint8Array> {
    return this.#options.kernels.run('merge', { blocks: [{ bytes, skip, until }] });
  }

  async #shape({ shape, block, from, dead, count, answers }: Answered): Promise<Shaped> {
    const { kernels, form } = this.#options;
    const input = { answers, count, form, block, skip: from, dead };
    if (shape.kind === 'lines') {
      const result = await kernels.run('sink', { ...input, ...shape });
      if (result.kind === 'mismatch') throw await this.#mismatch(block, result);
      const { bytes, lines, filtered, missing } = result;
      const outputs = lines === 0 ? [] : [{ port: 0, count: lines, bytes }];
      return { outputs, out: lines, filtered, missing };
    }
    const result = await kernels.run('commit', { ...input, ...shape.routes });
    if (result.kind === 'mismatch') throw await this.#mismatch(block, result);
    const outputs = result.blocks.map(({ consumer, count: tuples, bytes }) => ({
      port: consumer,
      count: tuples,
      bytes,
    }));
    const { forwarded: out, filtered, missing } = result;
    return { outputs, out, filtered, missing };
  }

  async #mismatch(block: Uint8Array, found: AnswerFault): Promise<Error> {
    if (found.lacksFields === true) {
      const result = truncate(found.line, RESULT_CHARS_MAX);
      return fault('RESULT_WITHOUT_FIELDS', { stage: this.#options.taskName, result });
    }
    return fault('OPERATOR_PROTOCOL', {
      operator: this.#options.taskName,
      line: found.line,
      expected: 'an answer',
      key: await this.#idOf(block, found.index),
      trace: '',
    });
  }

  #deaths(bytes: Uint8Array, answer: BatchAnswer): Promise<StagedDeath[]> {
    const block = decodeBlock(bytes);
    const at = this.#options.clock.wall();
    const start = (ends: Uint32Array, i: number): number => (i === 0 ? 0 : ends[i - 1]);
    const deaths = answer.dead.map(async ({ index, reason, trace }) => ({
      id: await this.#options.names.idOf(block, index),
      key: block.keys.slice(start(block.keyEnds, index), block.keyEnds[index]),
      value: block.values.slice(start(block.valueEnds, index), block.valueEnds[index]),
      reason,
      trace,
      at,
    }));
    return Promise.all(deaths);
  }

  /** Dead letters of records that belong to no input; their ids follow those of the last outputs. */
  #lastDeaths(failed: readonly LastFailure[], first: number): Promise<StagedDeath[]> {
    const { names, stage, index } = this.#options;
    const at = this.#options.clock.wall();
    const block = decodeBlock(lastBlock({ stage, index, first, count: failed.length }));
    const deaths = failed.map(async ({ value, reason, trace }, i) => ({
      id: await names.idOf(block, i),
      key: block.keys,
      value: Buffer.from(value),
      reason,
      trace,
      at,
    }));
    return Promise.all(deaths);
  }

  #idOf(block: Uint8Array, index: number): Promise<string> {
    return this.#options.names.idOf(decodeBlock(block), index);
  }
}
