/**
 * The kernel work for a batch: encodes its blocks as operator input, and turns the answers into a
 * staged batch to commit.
 *
 * Encoded input, answers and merged blocks belong to one batch, and their buffers are recycled: the
 * input when all of it is answered, the answers when the outputs are built. Received blocks and
 * kept blocks are shared, so they are not recycled.
 */
import { InputNames } from '../../connectors/index.ts';
import { fault, spareBytes, truncate } from '../../core/index.ts';
import { hasGoneOn, producersOf, sinkFeeds, stageSpecOf, taskName } from '../../job/index.ts';
import {
  type AnswerFault,
  countBoundaries,
  countPacked,
  type Deduplicated,
  encodedAppends,
  ingest,
  type KernelPool,
  mergeBlocks,
  type TupleRoutes,
} from '../../kernels/index.ts';
import {
  type BatchAnswer,
  type BatchTags,
  hasSections,
  type LastOutputs,
  type LastWords,
  type NamedCount,
} from '../../operator/index.ts';
import {
  decodeBlock,
  isBinaryBlock,
  lastBlock,
  positionBlock,
  type TextForm,
} from '../../tuples/index.ts';
import type { InboxBatch } from '../channels/input-queue.ts';
import type {
  ConsumedInput,
  StagedBatch,
  StagedDeath,
  StagedOutput,
} from '../commits/staged-batch.ts';
import { BatchLetters } from './batch-letters.ts';
import { BatchTagger } from './batch-tagger.ts';
import type { OutputShape } from './output-shape.ts';
import { PartBlocks } from './part-blocks.ts';
import { partOpening } from './part-inputs.ts';
import { PartOutputs, routesTo } from './part-outputs.ts';
import { sharedProducers } from './producers.ts';
import { readSections, type Section } from './sections.ts';
import { storeWarnings } from './store-warnings.ts';
import type { TaskContext } from './task-context.ts';
import type { TaskOutputs } from './task-outputs.ts';

/** Characters of a result that an error message shows. */
const RESULT_CHARS_MAX = 200;

/** The inputs of a batch, as one block and encoded for the operator. */
export interface PreparedBatch {
  readonly block: Uint8Array;
  /** the block was made for this batch alone */
  readonly merged: boolean;
  readonly text: Uint8Array;
  readonly tuples: number;
  /** how many inputs the task had consumed before it */
  readonly position: number;
  readonly tags?: BatchTags | undefined;
  /** where its outputs go, even if the slot table changes meanwhile */
  readonly shape: OutputShape;
}

/** Some answers, and the records of a block that they belong to. */
interface Answered {
  readonly shape: OutputShape;
  readonly block: Uint8Array;
  /** records of the block before the first one answered here */
  readonly from: number;
  /** how many inputs the task had consumed before that one */
  readonly position: number;
  /** records of the block that the answers do not cover */
  readonly dead?: readonly number[];
  readonly count: number;
  readonly answers: Uint8Array;
  readonly lineLengths?: Uint32Array | undefined;
}

interface Shaped {
  readonly outputs: StagedOutput[];
  readonly out: number;
  readonly filtered: number;
  readonly missing: readonly number[];
  readonly counted?: readonly NamedCount[];
}

export class BatchWork {
  readonly #context: TaskContext;
  readonly #outputs: Pick<TaskOutputs, 'shape'>;
  readonly #kernels: KernelPool;
  /** how the operator's input is encoded */
  readonly #form: TextForm;
  /** keep the inputs in the log, to rebuild the operator's state */
  readonly #keepsInputs: boolean;
  readonly #isPassThrough: boolean;
  readonly #sendsControls: boolean;
  readonly #sendsRowGroups: boolean;
  readonly #names: InputNames;
  readonly #partBlocks: PartBlocks;
  /** null unless the operator answers in sections */
  readonly #sectioned: PartOutputs | null;
  readonly #tagger: BatchTagger;
  readonly #letters: BatchLetters;
  readonly #formatted = new WeakMap<LastOutputs, Promise<Shaped>>();
  #position: number;

  constructor(context: TaskContext, outputs: TaskOutputs, form: TextForm) {
    const { plan, attempt, services } = context;
    const stage = stageSpecOf(plan, attempt.stage);
    const { part, name: stageName } = stage;
    const sources = producersOf(plan, attempt.stage).includes(0) ? plan.spec.sources.length : 0;
    const partOutputs = part === undefined ? null : new PartOutputs(plan, attempt.stage, part);
    this.#context = context;
    this.#outputs = outputs;
    this.#kernels = services.kernels;
    this.#form = form;
    this.#isPassThrough = stage.protocol === 'none';
    const feeds = Object.values(sinkFeeds(plan.spec, attempt.stage));
    this.#sendsControls = feeds.some(({ controls }) => controls);
    this.#sendsRowGroups = feeds.some(({ encoding }) => encoding === 'parquet');
    this.#keepsInputs = outputs.rebuildsFrom === 'log';
    this.#position = outputs.strategy.counts.in;
    this.#names = new InputNames(plan, services.fs);
    this.#partBlocks = new PartBlocks(plan.spec);
    this.#sectioned = part !== undefined && hasSections(part) ? partOutputs : null;
    const generation = plan.spec.tableGeneration;
    const shared = sharedProducers(plan, attempt.stage);
    this.#tagger = new BatchTagger({
      stage,
      outputs: partOutputs,
      sources,
      shared,
      generation,
      clock: services.clock,
    });
    this.#letters = new BatchLetters({
      clock: services.clock,
      names: this.#names,
      opening: partOpening(plan, attempt.stage),
      stageName,
      stage: attempt.stage,
      index: attempt.index,
      sources,
      dead: outputs.strategy.counts.dead,
    });
  }

  get endTags(): BatchTags {
    return this.#tagger.end(routesOf(this.#outputs.shape));
  }

  /**
   * Call it in the order of the batches. An end marker is prepared as one control message.
   * @throws TUPLE_HAS_NEWLINE
   */
  async prepare(batch: InboxBatch): Promise<PreparedBatch> {
    const { shape } = this.#outputs;
    const position = this.#position;
    this.#position += batch.tuples;
    const tags = this.#tagger.tags(batch, position, routesOf(shape));
    const ingested = await this.#ingest(batch, position);
    const block = ingested.block ?? batch.blocks[0].bytes;
    const [unspeakable] = ingested.unspeakable;
    if (unspeakable !== undefined) {
      const tuple = await this.#idOf(block, unspeakable);
      throw fault('TUPLE_HAS_NEWLINE', { task: this.#taskName, tuple });
    }
    const { text, count: tuples } = ingested;
    return {
      block,
      merged: ingested.block !== null,
      text,
      tuples,
      shape,
      position,
      tags: this.#tagger.withLine(tags, block),
    };
  }

  async #ingest({ blocks, isEndMarker }: InboxBatch, position: number): Promise<Deduplicated> {
    const form = this.#form;
    if (isEndMarker !== true) return this.#kernels.run('dedup', { blocks, form });
    const block = new Uint8Array(this.#partBlocks.endMarker(position));
    return { block, ...ingest({ block, skip: 0, form }) };
  }

  /** Stages `answer`, which covers the records of a batch from index `from` on. */
  async stage(
    prepared: PreparedBatch,
    answer: BatchAnswer,
    from: number,
    inputs: readonly ConsumedInput[],
  ): Promise<StagedBatch> {
    const { block, tuples, shape, tags } = prepared;
    const { count, answers, lineLengths, dead, changes } = answer;
    // Outputs that do not name their inputs are attributed to the inputs that did not fail.
    const silent = this.#form === 'records' ? dead.map(({ index }) => index) : [];
    const alive = count - silent.length;
    const selection = { shape, block, from, dead: alive === 0 ? [] : silent };
    const position = prepared.position + from;
    const shaped = await this.#shape({
      ...selection,
      position,
      count: alive,
      answers,
      lineLengths,
    });
    const counted = shaped.counted
      ? [...(answer.counted ?? []), ...shaped.counted]
      : answer.counted;
    spareBytes.give(answers);
    await this.#storeWarnings(counted);
    // An end marker is no input: it has no sequence number.
    const isEnd = tags?.ended === true || tags?.restored === true;
    return {
      inputs,
      outputs: shaped.outputs,
      deaths: await this.#deaths(prepared, answer, from),
      keep: this.#keepsInputs
        ? {
            block: count === tuples ? block : await this.cut(block, from, from + count),
            dead: dead.filter((input) => !hasGoneOn(input)).map(({ index }) => index - from),
          }
        : null,
      ...(changes && { changes }),
      ...(counted && { counted }),
      ...(answer.feedback?.postponed === true && { isPostponed: true }),
      tuplesIn: isEnd ? 0 : count,
      tuplesOut: shaped.out,
      filtered: isEnd ? 0 : shaped.filtered - (dead.length - silent.length),
      missing: shaped.missing,
    };
  }

  /** Recycles the buffers of a batch that is no longer needed. */
  release({ block, merged, text }: PreparedBatch): void {
    if (text.buffer !== block.buffer) spareBytes.give(text);
    if (merged && !this.#keepsInputs) spareBytes.give(block);
  }

  /** Formats final results for a sink while the operator produces the next ones. Only `stageLast` uses them. */
  formatAhead(outputs: LastOutputs): void {
    if (this.#outputs.shape.kind !== 'lines') return; // records for a stage need their place, for their ids
    const shaped = this.#shapeLast(outputs, 0);
    shaped.catch(() => {}); // `stageLast` throws it
    this.#formatted.set(outputs, shaped);
  }

  /** The last batch of the task: what its operator answered after the end of its input. */
  async stageLast({ outputs: last, failed, ...words }: LastWords): Promise<StagedBatch> {
    const counted = [...(words.counted ?? [])];
    const outputs: StagedOutput[] = [];
    let missing: readonly number[] = [];
    let first = 0;
    for (const each of last) {
      const shaped = await (this.#formatted.get(each) ?? this.#shapeLast(each, first));
      counted.push(...(shaped.counted ?? []));
      outputs.push(...shaped.outputs);
      missing = shaped.missing.map((lacking, field) => lacking + (missing[field] ?? 0));
      first += this.#sectioned === null ? each.count : shaped.out;
    }
    await this.#storeWarnings(counted);
    const counts = { tuplesIn: 0, tuplesOut: first, filtered: 0, missing };
    const deaths = await this.#letters.last(failed, first);
    return { inputs: [], outputs, deaths, keep: null, counted, ...counts, isLast: true };
  }

  /** A new block with the records from `skip` up to `until`. */
  async cut(bytes: Uint8Array, skip: number, until?: number): Promise<Uint8Array> {
    const part = { bytes, skip, ...(until !== undefined && { until }) };
    return mergeBlocks({ blocks: [part] });
  }

  get #taskName(): string {
    return taskName(this.#context.plan, this.#context.attempt);
  }

  async #storeWarnings(counted: readonly NamedCount[] = []): Promise<void> {
    const warnings = counted.flatMap(([, , warning]) => warning ?? []);
    const { services, attempt } = this.#context;
    if (warnings.length > 0) await storeWarnings(services.fs, attempt.job, warnings);
  }

  /** The letters of the dead inputs come first, in their order. */
  async #deaths(
    batch: PreparedBatch,
    { dead, detached = [] }: BatchAnswer,
    from: number,
  ): Promise<StagedDeath[]> {
    if (dead.length + detached.length === 0) return [];
    const ofInputs = await this.#letters.ofInputs(batch, dead);
    return ofInputs.concat(await this.#letters.detached(batch, from, detached));
  }

  /** @param first how many of the final outputs precede these */
  #shapeLast({ answers, count: lines }: LastOutputs, first: number): Promise<Shaped> {
    const { stage, index } = this.#context.attempt;
    const { shape } = this.#outputs;
    const count = this.#sectioned === null ? lines : 1;
    const block = lastBlock({ stage, index, first, count });
    return this.#shape({ shape, block, from: 0, position: this.#position + first, count, answers });
  }

  #shape(answered: Answered): Promise<Shaped> {
    const { shape } = answered;
    if (this.#sectioned === null || shape.kind === 'lines') return this.#shapeAll(answered);
    return this.#shapeSections(answered, { outputs: this.#sectioned, routes: shape.routes });
  }

  /** Gives every output to every consumer stage, or to the sink. */
  async #shapeAll({ shape, block, from, position, ...answered }: Answered): Promise<Shaped> {
    const input = { ...answered, form: this.#form, skip: from };
    const keepsMarks = shape.kind === 'lines' && shape.controls && shape.log === 'controlled';
    const groups = keepsMarks ? encodedAppends(input.answers) : [];
    if (groups.length > 0) {
      const outputs = groups.map((append) => ({ port: 0, ...append }));
      const out = groups.reduce((sum, { count }) => sum + count, 0);
      return { outputs, out, filtered: Math.max(0, input.count - out), missing: [] };
    }
    if (shape.kind === 'lines') {
      const result = await this.#kernels.run('sink', { ...input, ...shape });
      if (result.kind === 'mismatch') throw await this.#mismatch(block, result);
      const { bytes, compressed, lines, filtered, missing } = result;
      const outputs = bytes.length === 0 ? [] : [{ port: 0, count: lines, bytes, compressed }];
      if (!this.#isPassThrough) return { outputs, out: lines, filtered, missing };
      // All that a pass-through stage does not write are the boundaries of transactions.
      const packed = keepsMarks ? countPacked(input.answers) : 0;
      const boundaries = packed === 0 ? filtered : input.count + packed - lines;
      const counted = [
        ...countsOf(['marks', 'boundaries'], boundaries),
        ...countsOf(['packed'], packed),
      ];
      return {
        outputs,
        out: lines,
        filtered: boundaries,
        missing,
        ...(counted.length > 0 && { counted }),
      };
    }
    const { stage, index } = this.#context.attempt;
    const ids = isBinaryBlock(block)
      ? { block: positionBlock({ stage, index, first: position }), skip: 0, dead: [], count: 1 }
      : { block };
    const result = await this.#kernels.run('commit', { ...input, ...ids, ...shape.routes });
    if (result.kind === 'mismatch') throw await this.#mismatch(block, result);
    const outputs = result.blocks.map(({ consumer, count: tuples, bytes }) => ({
      port: consumer,
      count: tuples,
      bytes,
    }));
    const { forwarded: out, missing } = result;
    const filtered = this.#form === 'records' ? Math.max(0, input.count - out) : result.filtered;
    const counted = [
      ...countsOf(['sentMarks'], this.#boundariesIn(input.answers)),
      ...packedCounts(this.#packedIn(input.answers), filtered),
    ];
    return { outputs, out, filtered, missing, ...(counted.length > 0 && { counted }) };
  }

  /** Gives each section to the consumers of its output. The results for a sink derive their ids from the first input. */
  async #shapeSections(
    { block, from, position, count, answers }: Answered,
    to: { readonly outputs: PartOutputs; readonly routes: TupleRoutes },
  ): Promise<Shaped> {
    const outputs: StagedOutput[] = [];
    const missing = new Array<number>(to.outputs.fields).fill(0);
    let [out, sentMarks, sentPacked] = [0, 0, 0];
    for (const section of this.#sections(answers, to.outputs)) {
      out += section.count;
      const { messages, task } = section;
      sentMarks +=
        messages?.list.filter(({ isControl }) => isControl).length ??
        this.#boundariesIn(section.bytes);
      if (messages === null) sentPacked += this.#packedIn(section.bytes);
      for (const consumer of to.outputs.at(section.output).consumers) {
        if (messages !== null) {
          for (const each of this.#partBlocks.of(messages, position))
            outputs.push({ port: consumer.firstPort + task, ...each, isOpaque: true });
          continue;
        }
        const shape = { kind: 'partition', routes: routesTo(to.routes, consumer) } as const;
        const first = await this.cut(block, from, from + 1);
        const shaped = await this.#shapeAll({
          shape,
          block: first,
          from: 0,
          position,
          count: 1,
          answers: section.bytes,
        });
        for (const each of shaped.outputs)
          outputs.push({ ...each, port: consumer.firstPort + each.port });
        missing.splice(consumer.firstField, shaped.missing.length, ...shaped.missing);
      }
    }
    const filtered = Math.max(0, count - out);
    const counted = [...countsOf(['sentMarks'], sentMarks), ...packedCounts(sentPacked, filtered)];
    return { outputs, out, filtered, missing, counted };
  }

  #boundariesIn(answers: Uint8Array): number {
    return this.#sendsControls ? countBoundaries(answers) : 0;
  }

  #packedIn(answers: Uint8Array): number {
    return this.#sendsRowGroups ? countPacked(answers) : 0;
  }

  #sections(answers: Uint8Array, outputs: PartOutputs): readonly Section[] {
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

  async #mismatch(block: Uint8Array, found: AnswerFault): Promise<Error> {
    if (found.lacksFields === true) {
      const result = truncate(found.line, RESULT_CHARS_MAX);
      return fault('RESULT_WITHOUT_FIELDS', { stage: this.#taskName, result });
    }
    return fault('OPERATOR_PROTOCOL', {
      operator: this.#taskName,
      line: found.line,
      expected: 'an answer',
      key: await this.#idOf(block, found.index),
      trace: '',
    });
  }

  #idOf(block: Uint8Array, index: number): Promise<string> {
    return this.#names.idOf(decodeBlock(block), index);
  }
}

function countsOf(names: readonly string[], count: number): NamedCount[] {
  return count === 0 ? [] : names.map((name) => [name, count]);
}

/** `filtered` compares inputs with lines, so it includes the inputs whose results were sent in a row group. */
function packedCounts(packed: number, filtered: number): NamedCount[] {
  return [
    ...countsOf(['sentPacked'], packed),
    ...countsOf(['unfiltered'], Math.min(packed, filtered)),
  ];
}

function routesOf(shape: OutputShape): TupleRoutes | null {
  return shape.kind === 'partition' ? shape.routes : null;
}
