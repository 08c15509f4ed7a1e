/**
 * The batch protocol (`native-proto/batch.md`): a Python file that uses the package `rainstorm` is given
 * records many at a time, through a socket beside its standard streams.
 *
 *   B1  A process answers its batches in order, each in one part or several. So a part belongs to the
 *       oldest inputs that have no answer. Results that answer no record belong to the next part.
 *       One part may cover several whole batches, which then commit together.
 *   B2  Records that raise an exception cost no restart: the process names them in its answer.
 *   B3  A process works as long as it says that it gets on: by results, or by the number of records that it
 *       has done of a slow part.
 *   B4  Where the engine keeps the state, each part says what it has changed, and a process that replaces another one
 *       is given that back. After the end of the input nothing of it is needed: the last batch is one commit.
 *   B5  A process need not prepare to undo failed calls. It may ask for a `rollback` instead, and say how
 *       the processes that replace it must prepare. Each asks for more than it was given, so that happens twice at most.
 *       A replicated part also asks for one, once, if it finds state that its processes cannot share.
 */
import { assert, reasonOf, spareBytes } from '../../core/index.ts';
import { cutRows, Messages, rowsAsJson } from '../../tuples/index.ts';
import type { BatchTags } from '../batch-tags.ts';
import { boundToParent } from '../launch.ts';
import type { Exit, ProcessOwner } from '../operator-process.ts';
import type {
  AnswerBreach,
  ProcessInput,
  Protocol,
  ProtocolSession,
  Refusal,
  TakenAnswers,
} from '../protocol.ts';
import { removeSpillFolders } from '../spill-folders.ts';
import type {
  CheckedCode,
  DetachedFailure,
  LastOutputs,
  LastWords,
  NamedCount,
  OperatorPoolOptions,
  Preview,
  ReleasedStates,
  SnapshotPart,
} from '../types.ts';
import { AFTER_RUN, AFTER_RUN_WITH_STATE } from './continuation.ts';
import { CrashBlame } from './crash-blame.ts';
import { startStream } from './describe-stream.ts';
import { failuresIn, lastFailure } from './failures.ts';
import { FrameReader, frameHead } from './frames.ts';
import { expandArrays } from './json-work.ts';
import {
  type ProcessMessage,
  type ReportedCounts,
  type ResultsMessage,
  readMessage,
  refusalOf,
  type StreamDescription,
} from './messages.ts';
import { outputPieces } from './output-pieces.ts';
import { formatOf, hasMessages, hasSections, isOpaque } from './part-opening.ts';
import { type PartialAnswer, takeAnswers } from './partial-answers.ts';
import { skipRecords } from './records.ts';

/** Failures in a row after which a stream is broken: dirty data has its stretches. */
const FAILURES_MAX = 1000;
/** Characters of a record that a sentence shows. */
const SHOWN_MAX = 200;
const OPAQUE_INPUT = 'a result of an earlier step';

export function batchProtocol(options: OperatorPoolOptions, preview?: Preview): Protocol {
  const { command, opening, times, refusesOwnState } = options;
  const records = options.records ?? { format: 'lines' };
  const mayKeep = options.keep !== undefined;
  const blame = opening && new CrashBlame(opening);
  const isSectioned = opening !== undefined && hasSections(opening.part);
  const { argv, env, cwd } = command;
  const isReplicated = opening?.part.plan.replicated === true && options.restore !== undefined;
  const replicas = isReplicated
    ? { processes: options.processes ?? 1, argv: boundToParent(argv), env, cwd }
    : undefined;
  const open = {
    undo: options.restore === undefined ? undefined : 'none',
    ...(opening ?? { records, times }),
    anyOrder: options.anyOrder || undefined,
    state: options.restore !== undefined || undefined,
    spill: options.spill,
    replicas,
    arrays: (opening !== undefined && !isSectioned) || undefined,
  };
  const shown = (record: Buffer, tags: BatchTags = {}): string | null =>
    opening && (isOpaque(opening, tags) || tags.ended || tags.restored)
      ? null
      : (tags.columnar ? rowsAsJson(record, 1) : record)
          .toString('utf8')
          .trimEnd()
          .slice(0, SHOWN_MAX);
  const tidying = (owner: ProcessOwner): ProcessOwner => ({
    ...owner,
    exited(exit) {
      if (options.spill && opening?.queries) removeSpillFolders(options.spill.folder, exit.pid);
      owner.exited(exit);
    },
  });
  return {
    command,
    form: 'records',
    saysBegin: true,
    answersAtOnce: true,
    failuresMax: FAILURES_MAX,
    noAnswer: Buffer.alloc(0),
    skip: (text, from, inputs, tags = {}) =>
      skipRecords(text, from, inputs, opening ? formatOf(opening, tags) : records),
    cut: ({ text, tags }, from, until) => {
      if (tags?.columnar) return Buffer.concat(cutRows(text, from, until));
      return opening && hasMessages(opening, tags)
        ? Buffer.concat(new Messages(text).cut(from, until))
        : null;
    },
    objection: (batch) => blame?.objection(batch) ?? null,
    keyOf: (record, tags) => shown(record, tags) ?? OPAQUE_INPUT,
    quote: (record, tags) => {
      const text = shown(record, tags);
      return text === null ? OPAQUE_INPUT : `the record ${JSON.stringify(text)}`;
    },
    answersIn: () => null,
    start: (process) => startStream(command, { ...process, owner: tidying(process.owner) }),
    open: (process) =>
      new BatchSession(process, { open, isSectioned, blame, refusesOwnState, mayKeep, preview }),
  };
}

interface SessionOptions {
  /** The members of the `open` frame. */
  readonly open: { undo: string | undefined; replicas: { processes: number } | undefined };
  readonly isSectioned: boolean;
  readonly blame: CrashBlame | undefined;
  readonly refusesOwnState: string | undefined;
  /** Whether the process stays for the code after `run()`, if its file has any. */
  readonly mayKeep: boolean;
  readonly preview: Preview | undefined;
}

class BatchSession implements ProtocolSession {
  readonly #process: ProcessInput;
  readonly #options: SessionOptions;
  readonly #frames = new FrameReader();
  readonly #parts: PartialAnswer[] = [];
  readonly #snapshots: ((part: SnapshotPart | null) => void)[] = [];
  readonly #confirmations: (() => void)[] = [];
  readonly #releases: ((part: ReleasedStates) => void)[] = [];
  readonly #last: LastOutputs[] = [];
  readonly #lastFailed: DetachedFailure[] = [];
  readonly #lastCounted: NamedCount[] = [];
  /** Their names; those that occur again have a number. */
  #steps: readonly string[] = [];
  #reportLoaded: CheckedCode['report'] | null = null;
  #alive = 0;
  /** What the process last said about the deadline. Until then, it is starting. */
  #isPaused: boolean | null = null;
  #isEnding = false;
  #hasLast = false;
  #hasOwnState = false;
  hasEnded = false;
  isKept = false;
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
    return this.#last.length > 0;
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

  restore(state: Buffer): void {
    this.#process.write(frameHead({ kind: 'restore' }, state.length), state);
  }

  confirm(last: boolean): Promise<void> {
    this.#process.write(frameHead({ kind: 'confirm', last }));
    return new Promise((resolve) => this.#confirmations.push(resolve));
  }

  states(mayExtend: boolean): Promise<SnapshotPart | null> {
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
      for (const { head, data } of this.#frames.push(chunk)) this.#take(readMessage(head), data);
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
    return { outputs: this.#last, failed: this.#lastFailed, counted: this.#lastCounted };
  }

  #take(message: ProcessMessage, data: Buffer): void {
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
        if (message.records !== this.#alive || message.paused !== undefined) this.progress += 1;
        this.#alive = message.records;
        this.#isPaused = message.paused ?? this.#isPaused ?? false;
        return;
      case 'results':
        this.#isPaused ??= false;
        this.#takeResults(message, data);
        return;
      case 'loaded':
        this.#reportLoaded?.(message.modules);
        return;
      case 'inspected':
      case 'measured':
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

  #takeResults(message: ResultsMessage, data: Buffer): void {
    const { records, failed, state, ownState, paused, newest, watermark, keys, samples } = message;
    const { refusesOwnState, blame } = this.#options;
    this.#hasOwnState ||= ownState !== undefined;
    if (ownState !== undefined && refusesOwnState !== undefined) {
      this.#refuse({ cause: 'own-state', step: ownState, reason: refusesOwnState, orDrop: '' });
      return;
    }
    this.progress += 1;
    const counted = this.#countsIn(message);
    const sent = data.subarray(0, data.length - state);
    // a copy: the memory of the results may be given back and reused
    const changes = new Uint8Array(data.subarray(sent.length));
    const lines = message.arrays === undefined ? sent : expandArrays(sent, message.arrays);
    if (lines !== sent) spareBytes.give(data);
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
      feedback: { paused, newest, watermark, keys, samples, ...ofQueries },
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
      this.#last.push(outputs);
      preview?.(outputs);
    }
  }

  #countsIn(message: ReportedCounts): NamedCount[] {
    const { counts, late, counters, checksums, marks, texts, warnings } = message;
    const steps = counts.flatMap(([inputs, outputs], i): NamedCount[] => {
      const step = this.#steps[i] ?? String(i);
      return inputs === 0 && outputs === 0
        ? []
        : [
            [`${step}.in`, inputs],
            [`${step}.out`, outputs],
          ];
    });
    const lates = Object.entries(late).map(([name, by]): NamedCount => [`${name}.late`, by]);
    const own = Object.entries(counters).map(([name, by]): NamedCount => [`counted.${name}`, by]);
    const reported = Object.entries({ marks, texts }).filter(([, by]) => by > 0);
    const warned = Object.entries(warnings).map(
      ([topic, message]): NamedCount => ['warnings', 1, { topic, message }],
    );
    const sums = checksums.map((sum, i): NamedCount => [`checksum.${i}`, sum]);
    return [...steps, ...lates, ...own, ...sums, ...reported, ...warned];
  }
}

function stepNames({ steps }: Pick<StreamDescription, 'steps'>): readonly string[] {
  return steps.map(({ name }, i) => {
    const before = steps.slice(0, i).filter((step) => step.name === name).length;
    return before === 0 ? name : `${name} ${before + 1}`;
  });
}
