/**
 * Turns an operator's answers into the bytes that its task commits and sends. There are three cases:
 *
 * - The task writes a sink: the answers are formatted as lines for the sink's log.
 * - It feeds other stages: the answers are partitioned into a block for each consumer task.
 * - It runs a part of a Python file that has already divided its answers into *sections*, each for one
 *   output and task. A section holds either messages for another part, which are passed on undecoded,
 *   or results, which are partitioned as above.
 *
 * Not every line of an answer is one record: the boundary of a transaction is none, and a Parquet row
 * group is many. Named counts (`NamedCount`) carry these corrections to the figures that users see.
 */
import type { InputNames } from '../../connectors/index.ts';
import { fault, truncate } from '../../core/index.ts';
import { absentCount, sinkFeeds, stageSpecOf, taskName } from '../../job/index.ts';
import {
  type AnswerFault,
  countBoundaries,
  countExtraGroupRows,
  type EncodedAppend,
  encodedAppends,
  mergeBlocks,
  rowAppends,
  type TupleRoutes,
  verbatimAppends,
} from '../../kernels/index.ts';
import { hasSections, type NamedCount } from '../../operator/index.ts';
import {
  decodeBlock,
  isBinaryBlock,
  type LineOrigins,
  positionBlock,
  type TextForm,
} from '../../tuples/index.ts';
import type { StagedOutput } from '../commits/staged-batch.ts';
import type { OutputShape } from './output-shape.ts';
import type { PartBlocks } from './part-blocks.ts';
import { type OutputConsumer, type PartOutputs, routesTo } from './part-outputs.ts';
import { readSections, type Section } from './sections.ts';
import type { TaskContext } from './task-context.ts';

/** Characters of a result that an error message shows. */
const RESULT_CHARS_MAX = 200;

type SinkShape = Extract<OutputShape, { kind: 'lines' }>;

/** The answers to `count` inputs. */
interface Answered {
  /** The block with the inputs, from whose ids those of the outputs are derived. */
  readonly block: Uint8Array;
  /** The index in the block of the first answered input. */
  readonly from: number;
  /** How many inputs the task had consumed before that one. */
  readonly position: number;
  /** The indexes of failed inputs that have no answer. */
  readonly dead?: readonly number[];
  readonly count: number;
  readonly answers: Uint8Array;
  readonly lineLengths?: Uint32Array | undefined;
  readonly origins?: LineOrigins | undefined;
}

export interface BuiltOutputs {
  readonly outputs: StagedOutput[];
  /** The number of records emitted. */
  readonly out: number;
  /** The inputs that no output accounts for, which `verify` checks. Users see `recordsFiltered` instead. */
  readonly filtered: number;
  /** For each key field, how many outputs lacked it. */
  readonly missing: readonly number[];
  readonly counted?: readonly NamedCount[];
  /** The results that were left out of a CSV sink, because they have a formula. */
  readonly rejected?: readonly Uint8Array[] | undefined;
}

interface OutputBuilderOptions {
  /** How the operator's input and answers are encoded. */
  readonly form: TextForm;
  /** Names an input in an error message. */
  readonly names: InputNames;
  readonly partBlocks: PartBlocks;
  /** Null unless the stage is a part of a Python file. */
  readonly partOutputs: PartOutputs | null;
}

export class OutputBuilder {
  readonly hasSections: boolean;
  readonly #context: TaskContext;
  readonly #options: OutputBuilderOptions;
  /** The stage has no operator, and only forwards the results of other stages. */
  readonly #isPassThrough: boolean;
  readonly #sendsControls: boolean;
  readonly #sendsRowGroups: boolean;
  readonly #sendsCsv: boolean;

  constructor(context: TaskContext, options: OutputBuilderOptions) {
    const { plan, attempt } = context;
    const { part, protocol } = stageSpecOf(plan, attempt.stage);
    const feeds = Object.values(sinkFeeds(plan.spec, attempt.stage));
    this.hasSections = part !== undefined && hasSections(part);
    this.#context = context;
    this.#options = options;
    this.#isPassThrough = protocol === 'none';
    this.#sendsControls = feeds.some(({ controls }) => controls);
    this.#sendsRowGroups = feeds.some(({ encoding }) => encoding === 'parquet');
    this.#sendsCsv = feeds.some(({ encoding }) => encoding === 'csv');
  }

  /** @throws OPERATOR_PROTOCOL, RESULT_LACKS_KEY, RESULT_UNTYPED, RESULT_WITHOUT_FIELDS */
  build({ shape, ...answered }: Answered & { readonly shape: OutputShape }): Promise<BuiltOutputs> {
    if (shape.kind === 'lines') return this.#formatForSink(answered, shape);
    const { partOutputs } = this.#options;
    if (this.hasSections && partOutputs !== null)
      return this.#routeSections(answered, shape.routes, partOutputs);
    if (partOutputs !== null && this.#context.plan.spec.editedGraph !== undefined)
      return this.#routeOnlyOutput(answered, shape.routes, partOutputs);
    return this.#partition(answered, shape.routes);
  }

  /** False if these `count` lines are all commit marks or boundaries of transactions. */
  hasRecords({ answers, count }: Pick<Answered, 'answers' | 'count'>): boolean {
    const { partOutputs } = this.#options;
    if (!this.hasSections || partOutputs === null) return count > this.#boundariesIn(answers);
    return this.#readSections(answers, partOutputs).some(
      (section) => section.messages !== null || section.count > this.#boundariesIn(section.bytes),
    );
  }

  /** Leaves out the other consumer stages, which an edit has removed. */
  async #routeOnlyOutput(
    answered: Answered,
    routes: TupleRoutes,
    partOutputs: PartOutputs,
  ): Promise<BuiltOutputs> {
    const outputs: StagedOutput[] = [];
    const missing = new Array<number>(partOutputs.fields).fill(0);
    const [built] = await this.#routeResults(answered, routes, partOutputs.at(0).consumers, {
      outputs,
      missing,
    });
    return { ...built, outputs, missing };
  }

  /** Adds the blocks and the counts for each of `consumers` to `all`. */
  async #routeResults(
    results: Answered,
    routes: TupleRoutes,
    consumers: readonly OutputConsumer[],
    all: { readonly outputs: StagedOutput[]; readonly missing: number[] },
  ): Promise<BuiltOutputs[]> {
    const shares: BuiltOutputs[] = [];
    for (const consumer of consumers) {
      const built = await this.#partition(results, routesTo(routes, consumer));
      // `built` numbers its ports and key fields within this one consumer stage.
      for (const output of built.outputs)
        all.outputs.push({ ...output, port: consumer.firstPort + output.port });
      all.missing.splice(consumer.firstField, built.missing.length, ...built.missing);
      shares.push(built);
    }
    return shares;
  }

  async #formatForSink(answered: Answered, shape: SinkShape): Promise<BuiltOutputs> {
    const { answers, count: inputCount } = answered;
    const encoded = this.#readyAppends(answers, shape);
    if (encoded.length > 0) {
      // The operator has already encoded the results for this sink.
      const outputs = encoded.map((append) => ({ port: 0, ...append }));
      const out = encoded.reduce((sum, { count }) => sum + count, 0);
      return { outputs, out, filtered: Math.max(0, inputCount - out), missing: [] };
    }

    const { kernels } = this.#context.services;
    const result = await kernels.run('sink', { ...this.#kernelInput(answered), ...shape });
    if (result.kind === 'mismatch') throw await this.#invalidAnswer(answered.block, result);
    const { bytes, compressed, lines: out, filtered, missing, rejected } = result;
    const outputs = bytes.length === 0 ? [] : [{ port: 0, count: out, bytes, compressed }];
    const absent = nonZeroCounts(
      Object.fromEntries((result.absent ?? []).map((name) => [absentCount(name), out])),
    );
    if (!this.#isPassThrough)
      return {
        outputs,
        out,
        filtered,
        missing,
        rejected,
        ...(absent.length > 0 && { counted: absent }),
      };

    // A pass-through stage filters nothing, so any input without a result is the boundary of a transaction.
    const extraGroupRows = mayBeEncoded(shape) ? countExtraGroupRows(answers) : 0;
    const boundaries = extraGroupRows === 0 ? filtered : inputCount + extraGroupRows - out;
    const marks = nonZeroCounts({ marks: boundaries, boundaries, packed: extraGroupRows });
    const counted = [...marks, ...absent];
    const built = { outputs, out, filtered: boundaries, missing, rejected };
    return { ...built, ...(counted.length > 0 && { counted }) };
  }

  /** The appends of an answer that needs no formatting; empty for any other. */
  #readyAppends(answers: Uint8Array, shape: SinkShape): EncodedAppend[] {
    if (this.#sendsCsv) return rowAppends(answers);
    const encoded = mayBeEncoded(shape) ? encodedAppends(answers) : [];
    // Compressing the logged copy costs more than writing it, unless the log is replicated.
    const skipsCompression = shape.compressesCopy && this.#context.plan.spec.names !== 'hydfs';
    if (encoded.length > 0 || !skipsCompression) return encoded;
    return verbatimAppends(answers, { ...shape, form: this.#options.form });
  }

  /** Sends every output to one task of each consumer stage. */
  async #partition(answered: Answered, routes: TupleRoutes): Promise<BuiltOutputs> {
    const { block, position, answers, count: inputCount } = answered;
    const { stage, index } = this.#context.attempt;
    const { kernels } = this.#context.services;
    // The records of a binary block have no ids, so the outputs derive theirs from the task's position.
    const ids = isBinaryBlock(block)
      ? { block: positionBlock({ stage, index, first: position }), skip: 0, dead: [], count: 1 }
      : { block };
    const result = await kernels.run('commit', {
      ...this.#kernelInput(answered),
      ...ids,
      ...routes,
    });
    if (result.kind === 'mismatch') throw await this.#invalidAnswer(block, result);
    const { blocks, forwarded: out, missing } = result;
    const outputs = blocks.map(({ consumer, count, bytes }) => ({ port: consumer, count, bytes }));
    // In the `records` form, outputs do not name their inputs, so only the totals can be compared.
    const filtered =
      this.#options.form === 'records' ? Math.max(0, inputCount - out) : result.filtered;
    const controls = this.#boundariesIn(answers);
    const extraGroupRows = this.#extraGroupRowsIn(answers);
    const counted = sentCounts({ controls, extraGroupRows, filtered });
    return { outputs, out, filtered, missing, ...(counted.length > 0 && { counted }) };
  }

  /** Sends each section to the consumers of its output. */
  async #routeSections(
    answered: Answered,
    routes: TupleRoutes,
    partOutputs: PartOutputs,
  ): Promise<BuiltOutputs> {
    const outputs: StagedOutput[] = [];
    const missing = new Array<number>(partOutputs.fields).fill(0);
    let out = 0;
    let controls = 0;
    let extraGroupRows = 0;
    for (const section of this.#readSections(answered.answers, partOutputs)) {
      const { messages, task, bytes } = section;
      const { consumers } = partOutputs.at(section.output);
      out += section.count;
      if (messages !== null) {
        controls += messages.list.filter(({ isControl }) => isControl).length;
        for (const { firstPort } of consumers) {
          for (const block of this.#options.partBlocks.of(messages, answered.position))
            outputs.push({ port: firstPort + task, ...block, isOpaque: true });
        }
        continue;
      }
      controls += this.#boundariesIn(bytes);
      extraGroupRows += this.#extraGroupRowsIn(bytes);
      const results = asAnswerToFirstInput(answered, bytes);
      await this.#routeResults(results, routes, consumers, { outputs, missing });
    }
    const filtered = Math.max(0, answered.count - out);
    const counted = sentCounts({ controls, extraGroupRows, filtered });
    return { outputs, out, filtered, missing, counted };
  }

  #kernelInput({ block, from, dead, count, answers, lineLengths, origins }: Answered) {
    return {
      form: this.#options.form,
      skip: from,
      ...(dead && { dead }),
      count,
      answers,
      lineLengths,
      origins,
      ...(origins?.keepsKeys && { block }),
    };
  }

  #boundariesIn(answers: Uint8Array): number {
    return this.#sendsControls ? countBoundaries(answers) : 0;
  }

  #extraGroupRowsIn(answers: Uint8Array): number {
    return this.#sendsRowGroups ? countExtraGroupRows(answers) : 0;
  }

  #readSections(answers: Uint8Array, outputs: PartOutputs): readonly Section[] {
    const sections = readSections(answers, outputs);
    if (typeof sections !== 'string') return sections;
    const expected = 'a section for one of its outputs';
    throw fault('OPERATOR_PROTOCOL', {
      operator: this.#taskName,
      line: sections,
      expected,
      key: 'a batch',
      trace: '',
    });
  }

  async #invalidAnswer(block: Uint8Array, found: AnswerFault): Promise<Error> {
    const failed = { stage: this.#taskName, result: truncate(found.line, RESULT_CHARS_MAX) };
    if (found.lacksFields === true) return fault('RESULT_WITHOUT_FIELDS', failed);
    if (found.untypedColumn !== undefined)
      return fault('RESULT_UNTYPED', { stage: this.#taskName, column: found.untypedColumn });
    if (found.lacksKey !== undefined)
      return fault('RESULT_LACKS_KEY', { ...failed, field: String(found.lacksKey) });
    return fault('OPERATOR_PROTOCOL', {
      operator: this.#taskName,
      line: found.line,
      expected: 'an answer',
      key: await this.#options.names.idOf(decodeBlock(block), found.index),
      trace: '',
    });
  }

  get #taskName(): string {
    return taskName(this.#context.plan, this.#context.attempt);
  }
}

function mayBeEncoded({ controls, log }: SinkShape): boolean {
  return controls && log === 'controlled';
}

/** The results in a section do not name their inputs, so all derive their ids from the first one. */
function asAnswerToFirstInput({ block, from, position }: Answered, answers: Uint8Array): Answered {
  const firstInput = mergeBlocks({ blocks: [{ bytes: block, skip: from, until: from + 1 }] });
  return { block: firstInput, from: 0, position, count: 1, answers };
}

interface Sent {
  /** Outputs that are not records: watermarks, other control messages and the boundaries of transactions. */
  readonly controls: number;
  /** The rows of each Parquet row group beyond its first. */
  readonly extraGroupRows: number;
  readonly filtered: number;
}

function sentCounts({ controls, extraGroupRows, filtered }: Sent): NamedCount[] {
  // `filtered` compares inputs with lines, so it includes inputs whose results were sent in a row group.
  const unfiltered = Math.min(extraGroupRows, filtered);
  return nonZeroCounts({ sentMarks: controls, sentPacked: extraGroupRows, unfiltered });
}

function nonZeroCounts(counts: Record<string, number>): NamedCount[] {
  return Object.entries(counts).filter(([, count]) => count !== 0);
}
