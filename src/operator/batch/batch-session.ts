/**
 * The conversation with one Python process in the batch protocol.
 *
 * Methods such as `send` and `restore` write frames. `push` decodes the process's frames and queues
 * its answers, and the supervisor then inspects the public fields and calls `take`. A process
 * answers requests in order, so the callers of each kind wait in a queue. Results after the end of
 * the input are collected separately, as the "last words".
 *
 * `protocol.ts` documents the public members, and `batch-protocol.ts` states the rules B1 to B5.
 */
import { assert, type Fault, fault, reasonOf, receivedWarning } from '../../core/index.ts';
import type { BatchTags } from '../batch-tags.ts';
import type { Exit } from '../operator-process.ts';
import type {
  AnswerBreach,
  ProcessInput,
  ProtocolSession,
  Refusal,
  TakenAnswers,
} from '../protocol.ts';
import type {
  CheckedCode,
  DetachedFailure,
  LastOutputs,
  LastWords,
  MemoryLimits,
  NamedCount,
  Preview,
  ReleasedStates,
  SnapshotPart,
} from '../types.ts';
import { AFTER_RUN, AFTER_RUN_WITH_STATE } from './continuation.ts';
import type { CrashBlame } from './crash-blame.ts';
import { failuresIn, lastFailure } from './failures.ts';
import { FrameReader, frameHead } from './frames.ts';
import {
  type ProcessMessage,
  type ReportedCounts,
  type ResultsMessage,
  readMessage,
  refusalOf,
  type StreamDescription,
} from './messages.ts';
import { outputPieces } from './output-pieces.ts';
import { type PartialAnswer, takeAnswers } from './partial-answers.ts';

interface SessionOptions {
  /** The members of the `open` frame. Sessions share it, so a rollback configures the next one. */
  readonly open: { undo: string | undefined; replicas: { processes: number } | undefined };
  /** Whether results come in sections, one for each output and receiving task. */
  readonly isSectioned: boolean;
  readonly blame: CrashBlame | undefined;
  /** If set, the reason why the process must not keep state in its own variables. */
  readonly refusesOwnState: string | undefined;
  /** Whether the process stays for the code after `run()`, if its file has any. */
  readonly mayKeep: boolean;
  readonly preview: Preview | undefined;
  readonly waitsFor: ((reason: Fault | null) => void) | undefined;
}

export class BatchSession implements ProtocolSession {
  readonly #process: ProcessInput;
  readonly #options: SessionOptions;
  readonly #frames = new FrameReader();
  readonly #parts: PartialAnswer[] = [];
  readonly #snapshots: ((part: SnapshotPart | null) => void)[] = [];
  readonly #confirmations: (() => void)[] = [];
  readonly #releases: ((part: ReleasedStates) => void)[] = [];
  readonly #lastOutputs: LastOutputs[] = [];
  readonly #lastFailed: DetachedFailure[] = [];
  readonly #lastCounted: NamedCount[] = [];
  /** The names under which the steps are counted. */
  #steps: readonly string[] = [];
  #reportLoaded: CheckedCode['report'] | null = null;
  #heartbeatRecords = 0;
  /** What the process last said about the deadline. Until then, it is starting. */
  #isPaused: boolean | null = null;
  #isEnding = false;
  #hasLast = false;
  #hasOwnState = false;
  hasEnded = false;
  isKept = false;
  isWaiting = false;
  hasBegun = false;
  rollback: string | undefined;
  answered = 0;
  progress = 0;
  breach: AnswerBreach | null = null;

  constructor(process: ProcessInput, options: SessionOptions) {
    this.#process = process;
    this.#options = options;
  }

  get isDeadlinePaused(): boolean {
    return this.#isPaused ?? true;
  }

  get hasOutput(): boolean {
    return this.#lastOutputs.length > 0;
  }

  send(text: Buffer, inputs: number, tags?: BatchTags): void {
    const head = { kind: 'batch', records: inputs, ...tags };
    this.#process.write(frameHead(head, text.length), text);
  }

  pin({ files, report }: CheckedCode): void {
    this.#reportLoaded = report;
    const modules = files.map(({ name, path, sha256 }) => [name, path, sha256]);
    this.#process.write(frameHead({ kind: 'pin', modules }));
  }

  /** A process that has not begun gets the limits in its `open` frame. */
  limitMemory(limits: MemoryLimits): void {
    if (this.hasBegun && !this.#isEnding)
      this.#process.write(frameHead({ kind: 'memory', ...limits }));
  }

  restore(state: Buffer): void {
    this.#process.write(frameHead({ kind: 'restore' }, state.length), state);
  }

  confirm(last: boolean): Promise<void> {
    this.#process.write(frameHead({ kind: 'confirm', last }));
    return new Promise((resolve) => this.#confirmations.push(resolve));
  }

  states(mayExtend: boolean): Promise<SnapshotPart | null> {
    // The end closes the state, and a process that is kept afterwards would die of the request.
    if (this.#isEnding) return Promise.resolve(null);
    this.#process.write(frameHead({ kind: 'snapshot', extend: mayExtend || undefined }));
    return new Promise((resolve) => this.#snapshots.push(resolve));
  }

  release(shares: readonly (readonly number[])[]): Promise<ReleasedStates> {
    this.#process.write(frameHead({ kind: 'release', shares }));
    return new Promise((resolve) => this.#releases.push(resolve));
  }

  endInput(tags?: BatchTags): void {
    this.#isEnding = true;
    this.#process.write(frameHead({ kind: 'end', ...tags }));
    if (!this.#options.mayKeep) this.#process.endInput();
  }

  push(chunk: Buffer): void {
    if (this.breach !== null) return;
    try {
      for (const { head, data } of this.#frames.push(chunk))
        this.#onMessage(readMessage(head), data);
    } catch (error) {
      const line = `an invalid frame (${reasonOf(error)})`;
      const expected = 'a batch protocol frame';
      this.breach = { answer: this.answered, line, expected, tooLong: false };
    }
  }

  drop(): void {
    assert(false, 'a stream answers its batches');
  }

  take(n: number): TakenAnswers {
    return takeAnswers(this.#parts, n);
  }

  faultAtEnd({ code, how }: Exit): string | null {
    if (code !== 0) return how;
    return this.#hasLast ? null : 'exited without sending its final results';
  }

  lastWords(): LastWords {
    return { outputs: this.#lastOutputs, failed: this.#lastFailed, counted: this.#lastCounted };
  }

  #onMessage(message: ProcessMessage, data: Buffer): void {
    switch (message.kind) {
      case 'stream':
        this.#process.write(frameHead({ kind: 'open', mayPause: true, ...this.#options.open }));
        this.#options.blame?.described(message);
        this.hasBegun = true;
        this.#steps = stepNames(message);
        return;
      case 'described':
        this.#options.blame?.described(message);
        this.#steps = stepNames(message);
        return;
      case 'alive':
        // a changed record count is progress (B3)
        if (message.records !== this.#heartbeatRecords || message.paused !== undefined)
          this.progress += 1;
        this.#heartbeatRecords = message.records;
        this.#isPaused = message.paused ?? this.#isPaused ?? false;
        return;
      case 'results':
        this.#isPaused ??= false;
        this.#onResults(message, data);
        return;
      case 'waiting':
        this.#showOutage(message.outage);
        return;
      case 'loaded':
        this.#reportLoaded?.(message.modules);
        return;
      case 'inspected':
      case 'measured':
      case 'keyed':
      case 'planned':
      case 'compiled':
      case 'checked':
        return;
      case 'confirmed':
        this.progress += 1;
        this.#confirmations.shift()?.();
        return;
      case 'snapshot':
        this.progress += 1;
        this.#snapshots.shift()?.(
          message.postponed
            ? null
            : { data, spilled: message.spilled, isIncrement: message.extends },
        );
        return;
      case 'released': {
        this.progress += 1;
        const { share, state } = message;
        const states = data.subarray(0, data.length - state);
        this.#releases.shift()?.({ share, states, changes: data.subarray(states.length) });
        return;
      }
      case 'rollback':
        this.#rollBack(message.undo, message.alone === true);
        return;
      case 'refused':
        this.#refuse(refusalOf(message));
        return;
      case 'ended':
        for (const name of message.silent) this.#lastCounted.push([`${name}.silent`, 1]);
        this.progress += 1;
        this.#hasLast = true;
        this.hasEnded = true;
        if (this.#options.mayKeep) this.#keepIf(message.more);
    }
  }

  #showOutage(outage: { readonly step: string; readonly reason: string } | null): void {
    this.isWaiting = outage !== null;
    const parameters = outage && { url: `the step ${outage.step}`, reason: outage.reason };
    this.#options.waitsFor?.(parameters && fault('CONNECTOR_WAITING', parameters));
  }

  /** Keeps the process alive if its file has more code after `run()`, and otherwise lets it exit. */
  #keepIf(hasMore: boolean): void {
    this.isKept = hasMore;
    if (hasMore) this.#lastCounted.push([AFTER_RUN, 1]);
    else this.#process.endInput();
    if (hasMore && this.#hasOwnState) this.#lastCounted.push([AFTER_RUN_WITH_STATE, 1]);
  }

  /** Tells the replacements of this process how to prepare (B5). */
  #rollBack(undo: string, isAlone: boolean): void {
    const { open } = this.#options;
    open.undo = undo;
    if (isAlone && open.replicas !== undefined) open.replicas.processes = 1;
    this.rollback = isAlone ? 'to continue without replicas' : 'to undo a failed call';
  }

  #refuse(refused: Refusal): void {
    this.breach ??= { answer: this.answered, line: '', expected: '', tooLong: false, refused };
  }

  #onResults(message: ResultsMessage, data: Buffer): void {
    const { records, failed, state, ownState, paused, newest, watermark, keys, samples } = message;
    const { refusesOwnState, blame } = this.#options;
    this.#hasOwnState ||= ownState !== undefined;
    if (ownState !== undefined && refusesOwnState !== undefined) {
      this.#refuse({ cause: 'own-state', step: ownState, reason: refusesOwnState, orDrop: '' });
      return;
    }
    this.progress += 1;
    const counted = this.#countsIn(message);
    // The data holds the results, followed by `state` bytes of state changes.
    const lines = data.subarray(0, data.length - state);
    // Copy the changes, because the buffer may be recycled.
    const changes = new Uint8Array(data.subarray(lines.length));
    if (records === 0 && this.#isEnding) {
      if (lines.length > 0) this.#takeLast(lines, message.results);
      this.#lastCounted.push(...counted);
      for (const failure of failed) this.#lastFailed.push(lastFailure(failure));
      return;
    }
    if (watermark !== undefined) blame?.advanced(watermark);
    const { postponed, unflushed, satisfied, queries } = message;
    const ofQueries = { postponed, unflushed, satisfied, queries };
    this.#parts.push({
      records,
      results: lines,
      ...failuresIn(message),
      feedback: {
        paused,
        newest,
        watermark,
        keys,
        samples,
        outliers: message.outliers,
        ...ofQueries,
      },
      changes,
      counted,
      hasOwnState: ownState !== undefined,
      overheadMs: message.overheadMs,
    });
    this.answered += records;
  }

  #takeLast(answers: Buffer, count: number): void {
    const { isSectioned, preview } = this.#options;
    for (const outputs of isSectioned ? [{ answers, count }] : outputPieces(answers)) {
      this.#lastOutputs.push(outputs);
      preview?.(outputs);
    }
  }

  /** Flattens the figures of an answer into counts with names such as `parse.in`. */
  #countsIn(message: ReportedCounts): NamedCount[] {
    const { counts, late, counters, checksums, marks, texts, unmatched, warnings, notes } = message;
    const named: NamedCount[] = [];
    for (const [i, [inputs, outputs]] of counts.entries()) {
      if (inputs === 0 && outputs === 0) continue;
      const step = this.#steps[i] ?? String(i);
      named.push([`${step}.in`, inputs], [`${step}.out`, outputs]);
    }
    for (const [step, count] of Object.entries(late)) named.push([`${step}.late`, count]);
    for (const [name, count] of Object.entries(counters)) named.push([`counted.${name}`, count]);
    for (const [i, sum] of checksums.entries()) named.push([`checksum.${i}`, sum]);
    if (marks > 0) named.push(['marks', marks]);
    if (texts > 0) named.push(['texts', texts]);
    if (unmatched === true) named.push(['unmatched', 1]);
    for (const source of message.awaited ?? []) named.push([`awaited${source}`, 1]);
    for (const [topic, text] of Object.entries(warnings))
      named.push(['warnings', 1, { topic, message: receivedWarning(text) }]);
    for (const [topic, text] of Object.entries(notes))
      named.push(['warnings', 1, { topic, message: text, isNote: true }]);
    return named;
  }
}

/** Numbers repeated names: `parse`, `parse 2`, `parse 3`. */
function stepNames({ steps }: Pick<StreamDescription, 'steps'>): readonly string[] {
  return steps.map(({ name }, i) => {
    const before = steps.slice(0, i).filter((step) => step.name === name).length;
    return before === 0 ? name : `${name} ${before + 1}`;
  });
}
