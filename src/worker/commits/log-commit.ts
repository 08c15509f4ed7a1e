/**
 * Commits through the task's own write-ahead log.
 *
 * Invariants
 * C1  No part of a batch is acknowledged or sent before its log record is durable.
 * C2  Records are placed in batch order, so sequence numbers increase along the log.
 * C3  A successor reads from a checkpoint whose earlier outputs are all acknowledged; each record's
 *     meta points to it. The log is trimmed up to there, but not at all if its inputs are needed to
 *     rebuild operator state, and not past the newest snapshot if it holds the changelog
 *     (`state-snapshots.ts`). Only a durable checkpoint counts, because after the trim it is the
 *     only copy of what it summarizes.
 * C4  The inputs that durable records keep are also copied into larger blocks (`replay-file.ts`).
 * C5  A new slot table is checkpointed before any output is placed by it.
 * C6  A retry of dead letters is checkpointed before any of its input is committed.
 * C7  State moves between tasks are checkpointed, and every record names the move that is pending
 *     (`state-moves.ts`).
 *
 * Every later checkpoint repeats what C5 to C7 require.
 */
import { failpoint } from '../../core/index.ts';
import type { FileSystem, FileWriter } from '../../hydfs/index.ts';
import { frameRecord, type KernelPool, recordBytes, type WalRecord } from '../../kernels/index.ts';
import type { NextBundles } from '../channels/bundle-order.ts';
import type { OutputPort } from '../channels/output-port.ts';
import type { OutputSlots } from '../channels/output-slots.ts';
import type { DurableCounts } from '../counts.ts';
import { type MovedStates, nothingMoved } from '../state/moved-states.ts';
import type { ReplayFile } from '../state/replay-file.ts';
import { type CommitStrategy, countsAfter, stagedBytes } from './commit-strategy.ts';
import type { DeadLetterPort } from './dead-letters.ts';
import { encodeLogMeta } from './log-meta.ts';
import {
  type LogLayout,
  type RecordState,
  type RecoveredTask,
  type StateSnapshot,
  type StoredRecordState,
  storedRecordState,
} from './recovered-task.ts';
import type { StagedBatch, StagedDeath, StagedOutput } from './staged-batch.ts';
import { WalWriter } from './wal-writer.ts';

/** Bytes of log between checkpoints. The log before a checkpoint can be trimmed. */
const CHECKPOINT_BYTES = 8 * 1024 * 1024;
/** Records between checkpoints. With small records, their number dominates recovery time. */
export const CHECKPOINT_RECORDS = 1024;

interface Checkpoint {
  readonly offset: number;
  readonly placed: readonly number[];
  readonly deaths: number;
}

export interface LogCommitOptions {
  readonly fs: FileSystem;
  readonly writer: FileWriter;
  readonly kernels: KernelPool;
  /** bytes in the log when `writer` was opened */
  readonly length: number;
  readonly recovered: RecoveredTask;
  readonly layout?: LogLayout | undefined;
  /** where in the log `recovered` begins */
  readonly from: number;
  readonly ports: readonly OutputPort[];
  /** null: a last stage, which has no consumers */
  readonly slots: Pick<OutputSlots, 'assigned'> | null;
  readonly deadLetters: DeadLetterPort;
  /** Set if the logged inputs rebuild the operator's state. Such a log is not trimmed. */
  readonly kept: ReplayFile | null;
  /** The log has the changes of an operator's state: it is trimmed to the newest snapshot. */
  readonly logsState: boolean;
  /** a checkpoint is due after this many records */
  readonly checkpointRecords: number;
  /** trimming is a background job; its failure ends the attempt */
  readonly broken: (error: unknown) => void;
}

export class LogCommit implements CommitStrategy {
  readonly #options: LogCommitOptions;
  readonly #wal: WalWriter;
  readonly #committedSeqs: number[];
  readonly #ended: boolean[];
  #counts: DurableCounts;
  #seq: number;
  #offset: number;
  #bytesSince: number;
  #recordsSince: number;
  /** Where a successor has to begin (C3). */
  #from: number;
  #hasLast = false;
  #pendingBytes = 0;
  /** The snapshot that the newest checkpoint names, and the newest that a durable one does. */
  #snapshot: StateSnapshot | null;
  #durableSnapshot: StateSnapshot | null;
  /** The state moves so far, which every checkpoint repeats (C7). */
  #moved: MovedStates;
  #owed: number;
  #nextBundles: NextBundles | undefined;
  #trimmedTo = 0;
  /** Trims run in sequence, because each depends on the result of the previous one. */
  #lastTrim: Promise<void> = Promise.resolve();
  /** Durable checkpoints that are preceded by unacknowledged outputs (C3). */
  #checkpoints: Checkpoint[] = [];

  constructor(options: LogCommitOptions) {
    this.#options = options;
    this.#wal = new WalWriter(options.writer, options.kernels);
    this.#committedSeqs = [...options.recovered.committedSeqs];
    this.#ended = [...options.recovered.ended];
    this.#counts = options.recovered.counts;
    this.#seq = options.writer.position.seq;
    this.#offset = options.length;
    this.#from = options.from;
    this.#snapshot = this.#durableSnapshot = options.recovered.snapshot;
    this.#moved = options.recovered.moved;
    this.#owed = options.recovered.owed;
    this.#nextBundles = options.recovered.nextBundles;
    this.#bytesSince = options.length - options.recovered.checkpointAt;
    this.#recordsSince = options.recovered.recordsSince;
  }

  get counts(): DurableCounts {
    return this.#counts;
  }

  get pendingBytes(): number {
    return this.#pendingBytes;
  }

  /** The newest snapshot that a successor would know of. */
  get snapshot(): StateSnapshot | null {
    return this.#durableSnapshot;
  }

  /** Where the next record goes. */
  get end(): Pick<StateSnapshot, 'offset' | 'seq'> {
    return { offset: this.#offset, seq: this.#seq + 1 };
  }

  /** Replaces all earlier changes with `snapshot`; resolves when they are no longer needed. */
  async snapshotMade(snapshot: StateSnapshot): Promise<void> {
    this.#snapshot = snapshot;
    await this.#checkpoint();
    failpoint('task.snapshot-logged');
    this.#durableSnapshot = snapshot;
    this.#trim();
  }

  /** The last batch has been given to the log. No record may follow it. */
  get hasLast(): boolean {
    return this.#hasLast;
  }

  async commit(batch: StagedBatch): Promise<void> {
    this.#hasLast = batch.isLast === true;
    const { checkpointRecords } = this.#options;
    const isDue = this.#recordsSince >= checkpointRecords || this.#bytesSince >= CHECKPOINT_BYTES;
    if (isDue) this.#checkpoint().catch(this.#options.broken);
    this.#counts = countsAfter(this.#counts, batch);
    const firstSeqs = batch.outputs.map(({ port, count }) =>
      this.#options.ports[port].place(count),
    );
    for (const { producer, lastSeq, ended, nextBundles } of batch.inputs) {
      this.#committedSeqs[producer] = lastSeq;
      if (ended) this.#ended[producer] = true;
      if (nextBundles) this.#nextBundles = { ...this.#nextBundles, ...nextBundles };
    }
    const bytes = stagedBytes(batch);
    this.#pendingBytes += bytes;
    failpoint('task.before-log');
    await this.#append(this.#record(batch, firstSeqs));
    this.#pendingBytes -= bytes;
    failpoint('task.logged-not-acked');
    this.#deliver(batch.outputs, firstSeqs, batch.deaths);
  }

  progressed(): void {
    const free = this.#checkpoints.findLastIndex((checkpoint) => this.#passed(checkpoint));
    if (free < 0) return;
    const { offset } = this.#checkpoints[free];
    this.#checkpoints = this.#checkpoints.slice(free + 1);
    this.#from = offset;
    this.#trim();
  }

  /** Trims the log up to the oldest point that recovery needs (C3). */
  #trim(): void {
    const { kept, logsState } = this.#options;
    if (kept !== null || (logsState && this.#durableSnapshot === null)) return;
    const free = Math.min(this.#from, this.#durableSnapshot?.offset ?? Number.POSITIVE_INFINITY);
    if (free <= this.#trimmedTo) return;
    this.#trimmedTo = free;
    failpoint('task.before-trim');
    const { fs, writer, broken } = this.#options;
    this.#lastTrim = this.#lastTrim.then(() => fs.trim(writer.name, free)).catch(broken);
  }

  /** Checkpoints the start of a dead-letter retry (C6). */
  reopened(): Promise<void> {
    return this.#checkpoint();
  }

  /** Checkpoints a state move (C7); resolves when that is durable. */
  moved(moved: MovedStates): Promise<void> {
    this.#moved = moved;
    return this.#checkpoint();
  }

  /** A producer routes by slot table `version`, so a state move may be pending (C7). */
  owes(version: number): void {
    this.#owed = version;
  }

  /** Checkpoints a new slot table (C5). */
  turned(): Promise<void> {
    return this.#checkpoint();
  }

  #deliver(
    outputs: readonly StagedOutput[],
    firstSeqs: readonly number[],
    deaths: readonly StagedDeath[],
  ): void {
    outputs.forEach(({ port, count, bytes }, i) => {
      this.#options.ports[port].deliver(firstSeqs[i], count, bytes);
    });
    for (const death of deaths) this.#options.deadLetters.write(death);
  }

  #passed(checkpoint: Checkpoint): boolean {
    return (
      this.#options.deadLetters.ackedSeq >= checkpoint.deaths &&
      this.#options.ports.every((port, i) => port.ackedSeq >= checkpoint.placed[i])
    );
  }

  async #checkpoint(): Promise<void> {
    const { ports, slots, recovered } = this.#options;
    failpoint('task.before-checkpoint');
    this.#bytesSince = 0;
    this.#recordsSince = 0;
    const placed = ports.map((port) => port.placedSeq);
    const checkpoint = { offset: this.#offset, placed, deaths: this.#counts.dead };
    const record: WalRecord = {
      kind: 'checkpoint',
      inputs: [],
      outputs: [],
      dead: [],
      keep: [],
      state: this.#state([], {
        committedSeqs: [...this.#committedSeqs],
        ended: [...this.#ended],
        placed,
        ...(slots === null || slots.assigned.length === 0 ? {} : { slots: slots.assigned }),
        ...(this.#snapshot === null ? {} : { snapshot: this.#snapshot }),
        ...(this.#moved === nothingMoved ? {} : { moved: this.#moved }),
        ...(recovered.retry === 0 ? {} : { retry: recovered.retry }),
      }),
    };
    await this.#append(record);
    this.#checkpoints.push(checkpoint);
  }

  #record(batch: StagedBatch, firstSeqs: readonly number[]): WalRecord {
    const ended = batch.inputs.filter((input) => input.ended).map(({ producer }) => producer);
    return {
      kind: 'batch',
      inputs: batch.inputs.map(({ producer, lastSeq }) => ({ producer, seq: lastSeq })),
      outputs: batch.outputs.map(({ port, count, bytes, compressed }, i) => ({
        consumer: port,
        firstSeq: firstSeqs[i],
        count: this.#options.ports[port].numbersFor(count),
        block: bytes,
        compressed,
      })),
      dead: batch.deaths,
      keep:
        batch.keep === null ? [] : [{ block: batch.keep.block, skip: 0, dead: batch.keep.dead }],
      ...(batch.changes === undefined ? {} : { changes: batch.changes }),
      state: {
        ...this.#state(ended, null),
        ...(batch.isLast === true ? { last: true } : {}),
      },
    };
  }

  #state(ended: readonly number[], full: RecordState['full']): StoredRecordState {
    return storedRecordState({
      acked: this.#options.ports.map((port) => port.ackedSeq),
      deadAcked: this.#options.deadLetters.ackedSeq,
      counts: this.#counts,
      ended,
      full,
      ...(this.#options.layout && { layout: this.#options.layout }),
      ...(this.#owed === 1 ? {} : { owed: this.#owed }),
      ...(this.#nextBundles && { nextBundles: this.#nextBundles }),
    });
  }

  async #append(record: WalRecord): Promise<void> {
    const framed = frameRecord(record);
    const bytes = recordBytes(framed);
    this.#offset += bytes;
    this.#bytesSince += bytes;
    // Recovery has to decompress them.
    for (const { block, compressed } of record.outputs)
      if (compressed) this.#bytesSince += block.length - compressed.length;
    this.#recordsSince += 1;
    this.#seq += 1;
    const end = this.#offset;
    const meta = encodeLogMeta(this.#from);
    await this.#wal.append({ seq: this.#seq, record: framed, meta });
    this.#options.kept?.add(record.keep, end);
  }
}
