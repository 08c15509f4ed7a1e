/**
 * One batch on its way through an operator process.
 *
 * 1. `answered <= sent <= count`, counted in inputs, dead ones included.
 * 2. A dead input is never sent; in its turn it gets the protocol's `noAnswer`.
 * 3. Answers can be handed over in parts. What was handed over stays answered, even when the process
 *    dies: the task that took it keeps it.
 * 4. A complete batch is sent without scanning its text.
 */
import { assert } from '../core/index.ts';
import { type BatchTags, type InputFeedback, mergeFeedback, tagsAfter } from './batch-tags.ts';
import type { Protocol, TakenAnswers } from './protocol.ts';
import type { BatchAnswer, DeadInput, DetachedFailure, InputBatch, NamedCount } from './types.ts';

/** What a batch has to know of the text it holds. */
export type InputText = Pick<Protocol, 'skip' | 'cut' | 'keyOf' | 'quote' | 'noAnswer'>;

export class PendingBatch {
  readonly text: Buffer;
  readonly count: number;
  readonly tags: BatchTags | undefined;
  /** Place of the first input among all inputs of its supervisor. */
  base = 0;
  answered = 0;
  sent = 0;
  readonly #inputs: InputText;
  /** Inputs whose answers were handed over. */
  #delivered = 0;
  #parts: Uint8Array[] = [];
  /** Only while there is a single part. */
  #lineLengths: Uint32Array | undefined;
  /** What they have changed in the operator's state. */
  #changes: Uint8Array[] = [];
  #counted: NamedCount[] = [];
  #detached: DetachedFailure[] = [];
  #feedback: InputFeedback | undefined;
  #hasOwnState = false;
  #overheadMs = 0;
  #isContinued: boolean | undefined;
  #dead: DeadInput[] = [];
  /** The input whose offset was asked for last. */
  #found = { index: 0, offset: 0 };

  constructor(batch: InputBatch, inputs: InputText) {
    this.text = Buffer.from(batch.text.buffer, batch.text.byteOffset, batch.text.byteLength);
    this.count = batch.count;
    this.tags = batch.tags;
    this.#inputs = inputs;
  }

  get isAnswered(): boolean {
    return this.answered === this.count;
  }

  get isSent(): boolean {
    return this.sent === this.count;
  }

  /** How many inputs in a row, from `from` on, are alive. */
  aliveFrom(from: number): number {
    for (const { index } of this.#dead) if (index >= from) return index - from;
    return this.count - from;
  }

  /** Its inputs have all failed before, so further failures say nothing about the operator. */
  get isRetried(): boolean {
    return this.tags?.retry === true || this.tags?.retried === true;
  }

  /** The tags of the `n` inputs that are sent next. */
  nextTags(n: number): BatchTags | undefined {
    const tags = tagsAfter(this.tags, this.sent);
    return tags === undefined || n === this.count ? tags : { ...tags, partial: true };
  }

  /** The text of the next `n` inputs, which count as sent from then on. */
  send(n: number): Buffer {
    this.sent += n;
    return this.#cut(this.sent - n, this.sent);
  }

  /** Passes over dead inputs that are next to be sent. */
  skipDeadToSend(): void {
    while (!this.isSent && this.aliveFrom(this.sent) === 0) this.sent += 1;
  }

  /** Takes the answers of the next `n` inputs. */
  accept(taken: Omit<TakenAnswers, 'dead'>, n: number): void {
    const { answers, changes = [], counted = [], hasOwnState = false } = taken;
    this.#hasOwnState ||= hasOwnState;
    this.#isContinued = taken.isContinued ?? this.#isContinued;
    this.#overheadMs += taken.overheadMs ?? 0;
    this.#lineLengths = this.#parts.length === 0 ? taken.lineLengths : undefined;
    this.#parts.push(answers);
    this.#changes.push(...changes);
    this.#counted.push(...counted);
    this.#detached = this.#detached.concat(taken.detached ?? []);
    this.#feedback = mergeFeedback(this.#feedback, taken.feedback);
    this.answered += n;
    assert(this.answered <= this.sent, 'only inputs that were sent are answered');
  }

  /** Answers dead inputs whose turn has come. */
  passDead(): void {
    while (!this.isAnswered && this.aliveFrom(this.answered) === 0) {
      if (this.sent === this.answered) this.skipDeadToSend();
      this.accept({ answers: this.#inputs.noAnswer }, 1);
    }
  }

  bury(dead: DeadInput): void {
    const before = this.#dead.findLastIndex(({ index }) => index < dead.index);
    this.#dead.splice(before + 1, 0, dead);
  }

  /** The process is gone: unanswered inputs are to be sent again. */
  rewind(): void {
    this.sent = this.answered;
  }

  /** The process is gone with its state: inputs whose answers were not handed over are sent again. */
  restart(): void {
    this.answered = this.#delivered;
    // An input that raised may have changed the state first, so the next process needs it too.
    this.#dead = this.#dead.filter(({ index, raised }) => index < this.#delivered || !raised);
    this.#forgetAnswers();
    this.rewind();
  }

  /** The key of input `index`, for sentences. */
  keyOf(index: number): string {
    return this.#inputs.keyOf(this.#cut(index, index + 1), tagsAfter(this.tags, index));
  }

  /** Input `index`, for sentences. */
  quote(index: number): string {
    return this.#inputs.quote(this.#cut(index, index + 1), tagsAfter(this.tags, index));
  }

  /** Hands over the answers that were not yet; `rest` are those that follow. */
  handOver(rest: Promise<BatchAnswer> | null): BatchAnswer {
    const [first, ...others] = this.#parts;
    const answers = others.length === 0 ? (first ?? new Uint8Array(0)) : Buffer.concat(this.#parts);
    const dead = this.#dead.filter(
      ({ index }) => index >= this.#delivered && index < this.answered,
    );
    const count = this.answered - this.#delivered;
    const changes = this.#changes.length === 0 ? {} : { changes: this.#changes };
    const counted = this.#counted.length === 0 ? {} : { counted: this.#counted };
    const ownState = this.#hasOwnState ? { hasOwnState: true } : {};
    const overhead = this.#overheadMs === 0 ? {} : { overheadMs: this.#overheadMs };
    const detached = this.#detached.length === 0 ? {} : { detached: this.#detached };
    const feedback = this.#feedback === undefined ? {} : { feedback: this.#feedback };
    const more = { ...changes, ...counted, ...ownState, ...overhead, ...detached, ...feedback };
    const lines = this.#lineLengths && { lineLengths: this.#lineLengths };
    const continued = this.#isContinued !== undefined && { isContinued: this.#isContinued };
    this.#overheadMs = 0;
    this.#forgetAnswers();
    this.#delivered = this.answered;
    return { count, answers, dead, ...lines, ...more, ...continued, rest };
  }

  /** Some answers were not handed over. */
  get hasNews(): boolean {
    return this.answered > this.#delivered;
  }

  #forgetAnswers(): void {
    this.#parts = [];
    this.#lineLengths = undefined;
    this.#changes = [];
    this.#counted = [];
    this.#detached = [];
    this.#feedback = undefined;
    this.#isContinued = undefined;
  }

  #cut(from: number, until: number): Buffer {
    if (until - from === this.count) return this.text;
    const cut = this.#inputs.cut?.(this, from, until);
    return cut ?? this.text.subarray(this.#offsetOf(from), this.#offsetOf(until));
  }

  /** Where input `index` begins; places are asked for mostly in their order. */
  #offsetOf(index: number): number {
    if (index === this.count) return this.text.length;
    const from = index < this.#found.index ? { index: 0, offset: 0 } : this.#found;
    const offset = this.#inputs.skip(this.text, from.offset, index - from.index, this.tags);
    this.#found = { index, offset };
    return offset;
  }
}
