/**
 * Converts a batch on its way into and out of a task's operator. `pipeline.ts` calls these steps:
 *
 *   blocks --prepare--> operator input ... operator's answer --stage--> staged batch, ready to commit
 *
 * A block is a serialized run of records. An operator may answer a batch a few records at a time; each
 * answer is staged separately. `stageLast` stages what it emits after the end of its input.
 *
 * Buffers that belong to a single batch are recycled: the answers once the outputs are built, and the
 * input once all of it is answered. Blocks that came from a channel or go into the log are shared, so
 * they are not.
 */
import { blankLocalRange, InputNames } from '../../connectors/index.ts';
import { fault, spareBytes } from '../../core/index.ts';
import {
  foundOutliersFileName,
  hasGoneOn,
  isBundled,
  producersOf,
  stageSpecOf,
  taskName,
} from '../../job/index.ts';
import { type Deduplicated, ingest, mergeBlocks, type TupleRoutes } from '../../kernels/index.ts';
import type {
  BatchAnswer,
  BatchTags,
  LastOutputs,
  LastWords,
  NamedCount,
} from '../../operator/index.ts';
import {
  type Bundle,
  decodeBlock,
  lastBlock,
  noticeOf,
  type TextForm,
} from '../../tuples/index.ts';
import type { InboxBatch } from '../channels/input-queue.ts';
import type {
  ConsumedInput,
  StagedBatch,
  StagedDeath,
  StagedOutput,
} from '../commits/staged-batch.ts';
import { appendLines } from './append-lines.ts';
import { BatchLetters } from './batch-letters.ts';
import { BatchTagger } from './batch-tagger.ts';
import { asFinal, BundleOutputs } from './bundle-outputs.ts';
import { LocalRangeTexts, type UnreadRange, unreadRangeOf } from './local-range-texts.ts';
import { type BuiltOutputs, OutputBuilder } from './output-builder.ts';
import type { OutputShape } from './output-shape.ts';
import { PartBlocks } from './part-blocks.ts';
import { partOpening } from './part-inputs.ts';
import { PartOutputs } from './part-outputs.ts';
import { readersBefore, sharedProducers } from './producers.ts';
import { withLostRecords } from './range-inputs.ts';
import { storeWarnings } from './store-warnings.ts';
import type { TaskContext } from './task-context.ts';
import type { TaskOutputs } from './task-outputs.ts';

/** The inputs of a batch, as one block and encoded for the operator. */
export interface PreparedBatch {
  readonly block: Uint8Array;
  /** set if the operator reads the records from a file; they are then empty in `block` */
  readonly unread?: UnreadRange | undefined;
  /** the block was made for this batch alone */
  readonly merged: boolean;
  /** the operator's input */
  readonly text: Uint8Array;
  readonly tuples: number;
  /** how many inputs the task had consumed before it */
  readonly position: number;
  /** metadata that the operator gets with the input */
  readonly tags?: BatchTags | undefined;
  /** where its outputs go, even if the consumers are rescaled meanwhile */
  readonly shape: OutputShape;
  /** in a bundled stage, the bundle that it is from */
  readonly bundle?: Bundle | undefined;
}

export class BatchWork {
  readonly #context: TaskContext;
  readonly #outputs: Pick<TaskOutputs, 'shape'>;
  /** how the operator's input is encoded */
  readonly #form: TextForm;
  /** keep the inputs in the log, to rebuild the operator's state */
  readonly #keepsInputs: boolean;
  /** null unless the stage is bundled */
  readonly #bundles: BundleOutputs | null;
  readonly #names: InputNames;
  readonly #partBlocks: PartBlocks;
  readonly #builder: OutputBuilder;
  readonly #tagger: BatchTagger;
  readonly #letters: BatchLetters;
  readonly #rangeTexts = new LocalRangeTexts();
  /** the results of `formatAhead` */
  readonly #formatted = new WeakMap<LastOutputs, Promise<BuiltOutputs>>();
  /** how many inputs the task has consumed, including all prepared batches */
  #position: number;

  constructor(context: TaskContext, outputs: TaskOutputs, form: TextForm) {
    const { plan, attempt, services } = context;
    const stage = stageSpecOf(plan, attempt.stage);
    const { part, name: stageName } = stage;
    const readsSources = producersOf(plan, attempt.stage).includes(0);
    const sources = readsSources ? plan.spec.sources.length : 0;
    const partOutputs = part === undefined ? null : new PartOutputs(plan, attempt.stage, part);
    this.#context = context;
    this.#outputs = outputs;
    this.#form = form;
    this.#keepsInputs = outputs.rebuildsFrom === 'log';
    this.#bundles = isBundled(plan, attempt.stage) ? new BundleOutputs(plan, attempt.stage) : null;
    this.#position = outputs.strategy.counts.in;
    this.#names = new InputNames(plan, services.fs);
    this.#partBlocks = new PartBlocks(plan.spec);
    this.#builder = new OutputBuilder(context, {
      form,
      partOutputs,
      names: this.#names,
      partBlocks: this.#partBlocks,
    });
    this.#tagger = new BatchTagger({
      stage,
      index: attempt.index,
      readers: readersBefore(plan, attempt.stage),
      outputs: partOutputs,
      sources,
      shared: sharedProducers(plan, attempt.stage),
      generation: plan.spec.tableGeneration,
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
   * Encodes a batch for the operator. Call it in the order of the batches.
   * @throws TUPLE_HAS_NEWLINE
   */
  async prepare(batch: InboxBatch): Promise<PreparedBatch> {
    const { shape } = this.#outputs;
    const position = this.#position;
    this.#position += batch.tuples;
    const tags = this.#tagger.tags(batch, position, routesOf(shape));
    const unread = unreadRangeOf(batch);
    const ingested = unread ? withoutText(unread) : await this.#ingest(batch, position);
    const block = ingested.block ?? batch.blocks[0].bytes;
    const [indexWithNewline] = ingested.unspeakable;
    if (indexWithNewline !== undefined) {
      const { plan, attempt } = this.#context;
      const tuple = await this.#names.idOf(decodeBlock(block), indexWithNewline);
      throw fault('TUPLE_HAS_NEWLINE', { task: taskName(plan, attempt), tuple });
    }
    const { text, count: tuples } = ingested;
    return {
      block,
      unread,
      merged: ingested.block !== null,
      text,
      tuples,
      shape,
      position,
      tags: this.#tagger.withLine(tags, block),
      bundle: this.#bundles ? noticeOf(batch.blocks[0].bytes)?.bundle : undefined,
    };
  }

  /** Takes the place of `prepare` and `stage` for a batch that has nothing for the operator. */
  stageUnseen({ inputs, tuples }: InboxBatch): StagedBatch {
    this.#position += tuples;
    const counts = { tuplesIn: tuples, tuplesOut: 0, filtered: tuples };
    const marks = tuples > 0 && { counted: [['marks', tuples] as const] };
    return { inputs, outputs: [], deaths: [], keep: null, ...counts, ...marks };
  }

  /** Merges and encodes the blocks. An end marker has none, and becomes one control message. */
  async #ingest(batch: InboxBatch, position: number): Promise<Deduplicated> {
    const { isEndMarker, isRange } = batch;
    const form = this.#form;
    const blocks = isRange ? [await this.#rangeTexts.read(batch.blocks[0])] : batch.blocks;
    if (isEndMarker !== true) return this.#context.services.kernels.run('dedup', { blocks, form });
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
    const { block, shape, tags } = prepared;
    const { count, answers, lineLengths, origins, dead, changes } = answer;
    // In the `records` form, a failed input has no answer, and outputs are attributed to the other inputs.
    const unanswered = this.#form === 'records' ? dead.map(({ index }) => index) : [];
    const answeredCount = count - unanswered.length;
    const built = await this.#builder.build({
      shape,
      block,
      from,
      dead: answeredCount === 0 ? [] : unanswered,
      position: prepared.position + from,
      count: answeredCount,
      answers,
      lineLengths,
      origins,
    });
    const counted = built.counted ? [...(answer.counted ?? []), ...built.counted] : answer.counted;
    spareBytes.give(answers);
    await this.#storeWarnings(counted);
    await this.#storeOutliers(answer);
    // In the other forms, a failed input has an answer without output, so it only seems filtered.
    const seeminglyFiltered = dead.length - unanswered.length;
    // A marker has no sequence number, so it does not count as input.
    const isMarker = tags?.ended === true || tags?.restored === true;
    const staged: StagedBatch = {
      inputs,
      outputs: built.outputs,
      deaths: [
        ...(await this.#deadLetters(prepared, answer, from)),
        ...this.#letters.ofFormulas(prepared.position + from, built.rejected),
      ],
      keep: this.#keepsInputs ? await this.#inputsToReplay(prepared, answer, from) : null,
      ...(changes && { changes }),
      ...(counted && { counted }),
      ...(answer.feedback?.postponed === true && { isPostponed: true }),
      tuplesIn: isMarker ? 0 : count,
      tuplesOut: built.out,
      filtered: isMarker ? 0 : built.filtered - seeminglyFiltered,
      missing: built.missing,
    };
    const whole = withLostRecords(staged, tags?.notice?.lost);
    return (prepared.bundle && this.#bundles?.labelled(whole, prepared.bundle)) ?? whole;
  }

  /** The answered inputs for the log, and the indexes of the failed ones that a replay must skip. */
  async #inputsToReplay(
    prepared: PreparedBatch,
    { count, dead }: BatchAnswer,
    from: number,
  ): Promise<StagedBatch['keep']> {
    const skipped = dead.filter((input) => !hasGoneOn(input));
    const isWhole = count === prepared.tuples;
    return {
      block: await (isWhole ? this.#withRecords(prepared) : this.cut(prepared, from, from + count)),
      dead: skipped.map(({ index }) => index - from),
    };
  }

  /** Recycles the buffers of a batch that is no longer needed. */
  release({ block, merged, text }: PreparedBatch): void {
    if (text.buffer !== block.buffer) spareBytes.give(text);
    if (merged && !this.#keepsInputs) spareBytes.give(block);
  }

  /** Formats final results for a sink while the operator produces the next ones. Only `stageLast` uses them. */
  formatAhead(outputs: LastOutputs): void {
    // Records for another stage must wait, because their ids depend on how many precede them.
    if (this.#outputs.shape.kind !== 'lines') return;
    const built = this.#buildLast(outputs, 0);
    built.catch(() => {}); // `stageLast` throws it
    this.#formatted.set(outputs, built);
  }

  /** The last batch of the task: what its operator answered after the end of its input. */
  async stageLast(finalAnswer: LastWords): Promise<StagedBatch> {
    const counted = [...(finalAnswer.counted ?? [])];
    const outputs: StagedOutput[] = [];
    let missing: readonly number[] = [];
    const rejected: StagedDeath[] = [];
    let emitted = 0;
    let results = 0;
    for (const chunk of finalAnswer.outputs) {
      const built = await (this.#formatted.get(chunk) ?? this.#buildLast(chunk, emitted));
      counted.push(...(built.counted ?? []));
      outputs.push(...(this.#bundles ? built.outputs.map(asFinal) : built.outputs));
      missing = built.missing.map((count, field) => count + (missing[field] ?? 0));
      emitted += this.#builder.hasSections ? built.out : chunk.count;
      results += built.out;
      for (const letter of this.#letters.ofFormulas(this.#position, built.rejected))
        rejected.push(letter);
    }
    await this.#storeWarnings(counted);
    // The lines for a sink include column types and the boundaries of transactions, which are not results.
    const tuplesOut = this.#outputs.shape.kind === 'lines' ? results : emitted;
    const counts = { tuplesIn: 0, tuplesOut, filtered: 0, missing };
    const deaths = (await this.#letters.last(finalAnswer.failed, emitted)).concat(rejected);
    return { inputs: [], outputs, deaths, keep: null, counted, ...counts, isLast: true };
  }

  /** Whether a final answer has more than marks, which a process sends whatever input it has seen. */
  hasRecords({ outputs, failed }: LastWords): boolean {
    return failed.length > 0 || outputs.some((chunk) => this.#builder.hasRecords(chunk));
  }

  /** A new block with the records from `skip` up to `until`. */
  async cut(prepared: PreparedBatch, skip: number, until: number): Promise<Uint8Array> {
    return mergeBlocks({ blocks: [{ bytes: await this.#withRecords(prepared), skip, until }] });
  }

  /** The batch's block, for those who need the text of its records. */
  async #withRecords({ block, unread }: PreparedBatch): Promise<Uint8Array> {
    return unread === undefined ? block : (await this.#rangeTexts.read(unread.block)).bytes;
  }

  async #storeWarnings(counted: readonly NamedCount[] = []): Promise<void> {
    const warnings = counted.flatMap(([, , warning]) => warning ?? []);
    const { services, attempt } = this.#context;
    if (warnings.length > 0) await storeWarnings(services.fs, attempt.job, warnings);
  }

  /** They are stored before their batch commits, so a rebuild misses none. */
  async #storeOutliers({ feedback }: BatchAnswer): Promise<void> {
    if (feedback?.outliers === undefined) return;
    const { services, attempt } = this.#context;
    await appendLines(services.fs, foundOutliersFileName(attempt.job), feedback.outliers);
  }

  /** The dead letters of the failed inputs, in order, followed by those of failures that have no input here. */
  async #deadLetters(
    batch: PreparedBatch,
    { dead, detached = [] }: BatchAnswer,
    from: number,
  ): Promise<StagedDeath[]> {
    if (dead.length + detached.length === 0) return [];
    const block = dead.length === 0 ? batch.block : await this.#withRecords(batch);
    const ofInputs = await this.#letters.ofInputs({ ...batch, block }, dead);
    return ofInputs.concat(await this.#letters.detached(batch, from, detached));
  }

  /**
   * Final outputs have no inputs to derive their ids from, so a block of placeholders stands in.
   * @param first how many of the final outputs precede these
   */
  #buildLast({ answers, count: lines }: LastOutputs, first: number): Promise<BuiltOutputs> {
    const { stage, index } = this.#context.attempt;
    const { shape } = this.#outputs;
    const count = this.#builder.hasSections ? 1 : lines;
    const block = lastBlock({ stage, index, first, count });
    const position = this.#position + first;
    return this.#builder.build({ shape, block, from: 0, position, count, answers });
  }
}

function withoutText({ block, range }: UnreadRange): Deduplicated {
  const blank = blankLocalRange(block.bytes, range);
  return { block: blank, text: new Uint8Array(0), count: range.count, unspeakable: [] };
}

function routesOf(shape: OutputShape): TupleRoutes | null {
  return shape.kind === 'partition' ? shape.routes : null;
}
