/**
 * The core of a stage task: runs blocks through the operator and commits the staged batches.
 *
 *   prepare (encode the input) -> submit -> answer -> stage (encode the outputs) -> commit
 *
 * Several batches are under way at once. Two promise chains keep them in order: `#lastSubmit` for
 * the operator, and `#lastPlaced` for the log.
 *
 * Invariants
 * P1  Batches are submitted to the operator and committed in the order they were taken, however
 *     long their kernels take and whichever process answers first.
 * P2  Input between `run` and durability is bounded by `PIPELINE_BYTES`, and the operator's queue
 *     by its pace (`operator-pace.ts`). The owner checks `full`.
 * P3  The first error stops the pipeline permanently; nothing is committed after it.
 * P4  A batch answered at once is one log entry; a slow one is committed in parts as its answers
 *     arrive. An operator that expands its input gets smaller batches, and staged outputs that are
 *     not yet durable also count toward `full`.
 * P5  A part of an answer counts as pending from the moment the operator returns it. Rebuilding the
 *     operator's state waits until all such parts are durable.
 * P6  Batches that the operator answered together are one log entry, because only the last one
 *     has their results and state changes.
 */
import { assert, type Clock } from '../../core/index.ts';
import type {
  BatchAnswer,
  BatchTags,
  InputFeedback,
  LastWords,
  Operator,
  Preview,
} from '../../operator/index.ts';
import type { InboxBatch } from '../channels/input-queue.ts';
import type { CommitStrategy } from '../commits/commit-strategy.ts';
import { ConsumedInputs } from '../commits/consumed-inputs.ts';
import {
  type ConsumedInput,
  combineStaged,
  type StagedBatch,
  type StagedOutput,
} from '../commits/staged-batch.ts';
import type { InputLog } from '../state/input-log.ts';
import type { BatchWork, PreparedBatch } from './batch-work.ts';
import { OperatorPace } from './operator-pace.ts';

/** Input bytes of batches that are in the operator or on their way to the log. */
export const PIPELINE_BYTES = 6 * 1024 * 1024;
/** With less pending input than this, logging the resulting state takes only milliseconds. */
const BACKLOG_BYTES = 1024 * 1024;
/** Target size of one batch's answers: far below the limit of a log entry. */
const ANSWER_BYTES = 8 * 1024 * 1024;
/** The same for ranges of a local file. Each part of a Parquet row group costs as much to read as all of it. */
const RANGE_ANSWER_BYTES = 24 * 1024 * 1024;
/** Bytes of output that may await their log entry before the task stops taking input. */
const STAGED_BYTES_MAX = 64 * 1024 * 1024;
/** Records per batch before the first answer. */
const FIRST_TUPLES = 256;
/** Batches that keep a process busy: the one it is working on, and the next. */
const SUPPLY_BATCHES = 2;

export interface PipelineOptions {
  readonly work: BatchWork;
  readonly operator: Operator;
  /** how many processes the operator has */
  readonly processes: number;
  /** multiplies `PIPELINE_BYTES`; see `window-scale.ts` */
  readonly windowScale?: number;
  readonly clock: Clock;
  readonly strategy: CommitStrategy;
  /** for an operator that may turn out to keep state of its own */
  readonly inputLog?: InputLog | null;
  /** the round of sampling, while the outputs of Python steps are sampled */
  readonly sampleRound?: () => number | undefined;
  /** these inputs are durable, and so are their outputs */
  readonly committed: (
    inputs: readonly ConsumedInput[],
    outputs: readonly StagedOutput[],
    /** The operator owes no results for its input so far; null if it has not seen the batch. */
    hasEmitted: boolean | null,
  ) => void;
  /** there may be room for another batch */
  readonly answered: (feedback: InputFeedback | undefined) => void;
  readonly broken: (error: unknown) => void;
}

/** A staged batch, or part of one, on its way to the log. */
interface Placement {
  readonly staged: StagedBatch;
  /** the batch, if this is its last part */
  readonly finished: InboxBatch | null;
  /** null for a batch that the operator has not seen */
  readonly answer: BatchAnswer | null;
}

export class Pipeline {
  readonly #options: PipelineOptions;
  readonly #pace: OperatorPace;
  #lastSubmit: Promise<unknown> = Promise.resolve();
  #lastPlaced: Promise<void> = Promise.resolve();
  /** The batches between `run` and durability, and their input bytes. */
  #running = 0;
  #bytes = 0;
  /** Those that are ranges of a local file. Only the channel's credit limits them. */
  #ranges = 0;
  /** Batches that the operator has not fully answered. */
  #unanswered = 0;
  /** bytes of answers per input, by the batches so far; null before the first */
  #answerBytes: number | null = null;
  #answerBytesMax = ANSWER_BYTES;
  /** Inputs, and then staged batches, whose answer continues in a later batch (P6). */
  #continuedInputs = 0;
  readonly #continued: Placement[] = [];
  #broken = false;
  /** Parts that the operator has returned and that are not durable yet (P5). */
  #givenNotDurable = 0;
  #durableWaiters: (() => void)[] = [];

  constructor(options: PipelineOptions) {
    this.#options = options;
    const { firstTuples, restartsPerBatch } = options.operator;
    this.#pace = new OperatorPace({ ...options, firstTuples, restartsPerBatch });
  }

  /** No room for another batch now (P2). */
  get full(): boolean {
    const { strategy, windowScale = 1 } = this.#options;
    if (this.#bytes >= windowScale * PIPELINE_BYTES) return true;
    return strategy.pendingBytes >= STAGED_BYTES_MAX || this.#pace.full;
  }

  /**
   * The operator has enough work until its next answer. Input accumulates meanwhile, because a few
   * large batches cost less than many small ones.
   */
  get isSupplied(): boolean {
    return this.#unanswered >= SUPPLY_BATCHES * this.#options.processes;
  }

  /**
   * How many records the next batch may have: limited by the operator's pace, and so that the
   * answers stay near `ANSWER_BYTES`, judging by the largest recent ones (P4).
   */
  get tuplesMax(): number {
    const fitting =
      this.#answerBytes === null
        ? (this.#options.operator.firstTuples ?? FIRST_TUPLES)
        : Math.floor(this.#answerBytesMax / this.#answerBytes);
    return Math.max(1, Math.min(fitting, this.#pace.tuplesMax));
  }

  /** How long input may collect between two batches (`input-gathering.ts`). */
  get gatherMs(): number {
    return this.#pace.gatherMs;
  }

  /** Whether megabytes of input are not durable yet. */
  get hasBacklog(): boolean {
    return this.#bytes >= BACKLOG_BYTES || this.#ranges > 0;
  }

  /** The operator is busy. */
  get isOperating(): boolean {
    return this.#pace.isBusy;
  }

  /** Milliseconds for which the operator has been busy. */
  get busyMs(): number {
    return Math.round(this.#pace.busyMs);
  }

  /** Nothing between `run` and durability. */
  get idle(): boolean {
    return this.#running === 0;
  }

  /** The operator has nothing to do, and at most one batch is on its way to the log. */
  get isAnswered(): boolean {
    return this.#unanswered === 0 && this.#running <= 1;
  }

  /** Resolves when all that the operator has returned is durable. Does not need the operator. */
  whenGivenIsDurable(): Promise<void> {
    if (this.#givenNotDurable === 0) return Promise.resolve();
    return new Promise((resolve) => this.#durableWaiters.push(resolve));
  }

  /**
   * Processes `batch`; `committed` or `broken` follows.
   * @param ready resolves when this batch, and later ones, may be submitted to the operator
   */
  run(batch: InboxBatch, ready: Promise<void> | null = null): void {
    this.#running += 1;
    this.#bytes += batch.bytes;
    if (batch.isRange) this.#ranges += 1;
    if (batch.tuples > 0) this.#answerBytesMax = batch.isRange ? RANGE_ANSWER_BYTES : ANSWER_BYTES;
    const given = batch.isForEngine === true ? 0 : batch.tuples;
    const records = batch.isEndMarker === true ? 1 : given;
    this.#pace.given(records);
    const before = this.#lastPlaced;
    this.#lastPlaced =
      records === 0 ? this.#bypass(batch, before, ready) : this.#operate(batch, before, ready);
    this.#lastPlaced.catch((error: unknown) => this.#fail(error));
  }

  /** Calls `change` when all batches so far have been given to the log, and before the next one is. */
  between(change: () => void): void {
    this.#lastPlaced = this.#lastPlaced.then(change);
    this.#lastPlaced.catch((error: unknown) => this.#fail(error));
  }

  /** The tags of the end of the input. */
  get endTags(): BatchTags {
    return this.#options.work.endTags;
  }

  readonly preview: Preview = (outputs) => this.#options.work.formatAhead(outputs);

  /** See `BatchWork.hasRecords`. */
  hasRecords(last: LastWords): boolean {
    return this.#options.work.hasRecords(last);
  }

  /** Commits what the operator answered after the end of its input: nothing follows it. */
  async finish(last: LastWords): Promise<void> {
    assert(this.idle, 'the last batch follows all others');
    await this.#lastPlaced;
    const { work, strategy, committed } = this.#options;
    const staged = await work.stageLast(last);
    await strategy.commit(staged);
    committed(staged.inputs, staged.outputs, true);
  }

  /** A producer's end and the engine's own markers have nothing for the operator, but are still committed in order. */
  async #bypass(
    batch: InboxBatch,
    before: Promise<void>,
    ready: Promise<void> | null,
  ): Promise<void> {
    const staged = this.#options.work.stageUnseen(batch);
    if (ready !== null) {
      this.#lastSubmit = Promise.all([this.#lastSubmit, ready]);
      await this.#lastSubmit;
    }
    await before;
    this.#commit({ staged, finished: batch, answer: null });
  }

  /**
   * Runs a batch through the operator, and commits each part of its answer.
   * @param before resolves when all earlier batches have been given to the log
   */
  async #operate(
    batch: InboxBatch,
    before: Promise<void>,
    ready: Promise<void> | null,
  ): Promise<void> {
    const { work, inputLog } = this.#options;
    this.#unanswered += 1;
    const consumed = new ConsumedInputs(batch.inputs);
    const preparing = work.prepare(batch);
    const submitted = this.#submit(preparing, ready);
    let { part } = await submitted;
    const prepared = await preparing;
    for (let from = 0; ;) {
      const answer = await part;
      const { count, rest } = answer;
      let staged = await work.stage(prepared, answer, from, consumed.take(count));
      await before;
      if (inputLog) {
        const block = (): Promise<Uint8Array> => work.cut(prepared, from, from + count);
        staged = await inputLog.log(staged, { block, first: from, answer, tags: prepared.tags });
      }
      this.#commit({ staged, finished: rest === null ? batch : null, answer });
      from += count;
      if (rest === null) break;
      part = rest;
    }
    work.release(prepared);
  }

  /** Submits in order (P1). The answer is wrapped so that awaiting this does not await it too. */
  #submit(
    preparing: Promise<PreparedBatch>,
    ready: Promise<void> | null,
  ): Promise<{ part: Promise<BatchAnswer> }> {
    const before = [this.#lastSubmit, ready];
    const submitted = Promise.all([preparing, ...before]).then(([prepared]) => {
      const { text, tuples, tags, unread } = prepared;
      const sample = this.#options.sampleRound?.();
      const { batchMs } = this.#pace;
      const sampled = sample === undefined ? tags : { ...tags, sample };
      const paced = batchMs === null ? sampled : { ...sampled, batchMs };
      const batch = {
        text,
        count: tuples,
        tags: unread ? { ...paced, range: unread.range } : paced,
      };
      return { part: this.#trackAnswer(this.#options.operator.submit(batch), tags) };
    });
    this.#lastSubmit = submitted;
    return submitted;
  }

  /** Counts each part as pending as soon as the operator returns it (P5). */
  #trackAnswer(given: Promise<BatchAnswer>, tags: BatchTags | undefined): Promise<BatchAnswer> {
    const taken = given.then((part): BatchAnswer => {
      this.#givenNotDurable += 1;
      const { answers, rest } = part;
      if (rest === null) this.#unanswered -= 1;
      const count = this.#continuedInputs + part.count;
      this.#continuedInputs = part.isContinued === true ? count : 0;
      if (part.isContinued === true) return part;
      // What a marker releases says nothing about the size of other answers.
      if (tags?.marker !== true) {
        // The estimate rises at once, but falls by at most half with each answer.
        const bytesPerInput = answers.length / Math.max(1, count);
        this.#answerBytes = Math.max(bytesPerInput, (this.#answerBytes ?? 0) / 2);
      }
      this.#pace.answered(count, part.overheadMs);
      this.#options.answered(part.feedback);
      return rest === null ? part : { ...part, rest: this.#trackAnswer(rest, tags) };
    });
    taken.catch(() => {}); // `#operate` sees the error when it awaits this part
    return taken;
  }

  #commit(placement: Placement): void {
    if (this.#broken) throw new StoppedPipeline();
    // A producer's end has no answer, and joins the entry that is being collected, if there is one.
    const isContinued = placement.answer?.isContinued ?? this.#continued.length > 0;
    this.#continued.push(placement);
    if (isContinued) return; // the rest of its answer follows (P6)
    const placements = this.#continued.splice(0);
    const staged = combineStaged(placements.map((each) => each.staged));
    const { strategy, clock } = this.#options;
    const start = clock.now();
    strategy.commit(staged).then(
      () => {
        this.#pace.committed({ ms: clock.now() - start, blocks: staged.outputs.length });
        this.#onDurable(staged, placements);
      },
      (error: unknown) => this.#fail(error),
    );
  }

  #onDurable({ inputs, outputs }: StagedBatch, placements: readonly Placement[]): void {
    for (const { answer, finished } of placements) {
      if (answer !== null) this.#givenNotDurable -= 1;
      if (finished === null) continue;
      this.#running -= 1;
      this.#bytes -= finished.bytes;
      if (finished.isRange) this.#ranges -= 1;
    }
    if (this.#broken) return;
    const last = placements.findLast(({ answer }) => answer !== null)?.answer ?? null;
    const hasEmitted = last && !(last.feedback?.unflushed || last.feedback?.postponed);
    this.#options.committed(inputs, outputs, hasEmitted);
    if (this.#givenNotDurable > 0) return;
    for (const resolve of this.#durableWaiters.splice(0)) resolve();
  }

  #fail(error: unknown): void {
    if (this.#broken) return;
    this.#broken = true;
    this.#options.broken(error);
  }
}

/** Rejects the batches queued after a failed one, whose error has already been reported. */
class StoppedPipeline extends Error {}
