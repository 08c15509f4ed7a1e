import { hasGoneOn } from '../job/index.ts';
import type { BatchTags } from './batch-tags.ts';
import type { ProcessInput, Protocol, ProtocolSession, TakenAnswers } from './protocol.ts';
import type { DeadInput, LastWords, ReleasedStates, RestoreItem, SnapshotPart } from './types.ts';

/**
 * The answers of a replay are thrown away, and a script may write them late: with so much input ahead it
 * never has to wait.
 */
const REPLAY_BYTES = 4 * 1024 * 1024;

/** What a session needs of its process. */
interface SessionProcess extends ProcessInput {
  readonly stderr: { mark(): void };
  /** False while what was written has not reached it. */
  readonly canWrite: boolean;
}

/**
 * Counts the inputs that one process was sent and the answers that were taken: the n-th answer belongs
 * to the n-th input. Begins with its process and ends with it, an incomplete answer included.
 */
export class ProcessSession<Process extends SessionProcess> {
  readonly process: Process;
  readonly protocol: ProtocolSession;
  /** Inputs sent, answers taken. */
  sent = 0;
  taken = 0;
  /** The process has been sent stored state. */
  hasState = false;
  #wake: (() => void) | null = null;
  /** The requests that the end of the process answers with null; null once it has ended. */
  #waiting: Set<(answer: null) => void> | null = new Set();
  /** The process has the operator's state. */
  readonly #rebuilt = Promise.withResolvers<void>();
  #isRebuilt = false;
  /** States that came before that. */
  #arrived: Uint8Array[] = [];
  #answersAtEnd = false;

  constructor(process: Process, protocol: Protocol) {
    this.process = process;
    this.protocol = protocol.open(process);
  }

  /** Inputs sent whose answers were not taken. */
  get outstanding(): number {
    return this.sent - this.taken;
  }

  /** Answers that can be taken. */
  get ready(): number {
    return this.protocol.answered - this.taken;
  }

  /** The script reads everything before it answers: each of its inputs counts as dropped. */
  get answersAtEnd(): boolean {
    return this.#answersAtEnd;
  }

  /** From here on each input, also one that was sent before, counts as dropped. */
  answerAtEnd(): void {
    this.#answersAtEnd = true;
    this.protocol.drop(this.sent - this.protocol.answered);
  }

  send(text: Buffer, inputs: number, tags?: BatchTags): void {
    if (this.outstanding === 0) this.process.stderr.mark();
    this.sent += inputs;
    if (this.#answersAtEnd) this.protocol.drop(inputs);
    this.protocol.send(text, inputs, tags);
  }

  /** The next `n` answers, which are ready. */
  take(n: number): TakenAnswers {
    this.taken += n;
    return this.protocol.take(n);
  }

  /** The answers after the end of the input. */
  takeLast(): LastWords {
    return this.protocol.lastWords();
  }

  /** The next part of a snapshot; null when the process ends before it says it. */
  states(mayExtend: boolean): Promise<SnapshotPart | null> {
    const asked = (this.#isRebuilt && this.protocol.states?.(mayExtend)) || Promise.resolve(null);
    return this.#unlessGone(asked);
  }

  /** See `Operator.release`. */
  release(shares: readonly (readonly number[])[]): Promise<ReleasedStates | null> {
    const asked = this.#rebuilt.promise.then(() => this.protocol.release?.(shares) ?? null);
    return this.#unlessGone(asked);
  }

  /** See `Operator.take`. What comes while the process is rebuilt is given to it behind that. */
  addState(states: Uint8Array): void {
    if (this.#isRebuilt) this.#restore(states);
    else this.#arrived.push(states);
  }

  #restore({ buffer, byteOffset, length }: Uint8Array): void {
    this.hasState = true;
    this.protocol.restore?.(Buffer.from(buffer, byteOffset, length));
  }

  async #confirm(last: boolean): Promise<void> {
    await this.#unlessGone(Promise.resolve(this.protocol.confirm?.(last)));
  }

  /** `Promise.race` with a promise for the end would keep every answer in memory for as long as the process runs. */
  #unlessGone<T>(asked: Promise<T>): Promise<T | null> {
    const waiting = this.#waiting;
    const { promise, resolve, reject } = Promise.withResolvers<T | null>();
    asked.then(resolve, reject).finally(() => waiting?.delete(resolve));
    if (waiting === null) resolve(null);
    else waiting.add(resolve);
    return promise;
  }

  /** The process has ended. */
  ended(): void {
    for (const resolve of this.#waiting ?? []) resolve(null);
    this.#waiting = null;
  }

  /** Something happened that `replay` may wait for. */
  wake(): void {
    this.#wake?.();
  }

  /**
   * Gives back what is known of the state, or sends earlier inputs again and throws their answers away; at most `REPLAY_BYTES` (or one batch) of
   * them are unanswered at any time. Stops when `isWanted` turns false (after a `wake`).
   */
  async replay(
    batches: AsyncIterable<RestoreItem>,
    isWanted: () => boolean,
    onSend: () => void,
  ): Promise<void> {
    /** Bytes of the batches that are not completely answered, and the input after the last of each. */
    const unanswered: { readonly end: number; readonly bytes: number }[] = [];
    let bytes = 0;
    const failed: DeadInput[] = [];
    let expectedFailures = 0;
    /** The process reads ahead without limit, so only confirmations keep state from piling up in its memory. */
    let confirmed = Promise.resolve();
    let unconfirmed = 0;
    const drained = (): boolean => {
      const { dead } = this.take(this.ready);
      failed.push(...dead.filter((input) => !hasGoneOn(input)));
      while (unanswered.length > 0 && unanswered[0].end <= this.taken) {
        bytes -= unanswered.shift()?.bytes ?? 0;
      }
      return this.outstanding === 0;
    };
    for await (const batch of batches) {
      if ('barrier' in batch) {
        if (isWanted()) await this.#confirm(false);
        if (!isWanted()) return;
        continue;
      }
      if ('state' in batch) {
        if (unconfirmed >= REPLAY_BYTES) {
          await confirmed;
          [confirmed, unconfirmed] = [this.#confirm(false), 0];
        }
        while (isWanted() && !this.process.canWrite) await this.#change();
        if (!isWanted()) return;
        this.#restore(batch.state);
        unconfirmed += batch.state.length;
        onSend();
        continue;
      }
      const { text, count, tags, failures = count } = batch;
      expectedFailures += failures;
      while (isWanted() && !drained() && bytes + text.length > REPLAY_BYTES) await this.#change();
      if (!isWanted()) return;
      bytes += text.length;
      this.send(Buffer.from(text.buffer, text.byteOffset, text.byteLength), count, tags);
      unanswered.push({ end: this.sent, bytes: text.length });
      onSend();
    }
    // A death while state is loaded must not be blamed on the first records.
    if (unconfirmed > 0 && isWanted()) await this.#confirm(true);
    while (isWanted() && !drained()) await this.#change();
    if (!isWanted()) return;
    if (failed.length > expectedFailures) {
      throw new Error(`a record that succeeded before now ${failed.at(-1)?.reason}`);
    }
    for (const states of this.#arrived.splice(0)) this.#restore(states);
    this.#isRebuilt = true;
    this.#rebuilt.resolve();
  }

  #change(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
    });
  }
}
