/** What a source task keeps in its log; what exactly depends on whether the source can be read again. */
import type { WalOutput } from '../../kernels/index.ts';
import type { SlotAssignment } from '../channels/tuple-routes.ts';
import type { SourceProgress } from './source-state.ts';

/** Records that were taken from the source and numbered. */
export interface SourceBatch {
  readonly outputs: readonly WalOutput[];
  /** behind them */
  readonly progress: SourceProgress;
  /** what they took of the source */
  readonly bytes: number;
}

export interface SourceLog {
  /** Behind the last records that were taken. */
  readonly current: SourceProgress;
  /** Where the stream ends, when it was ended by hand. */
  readonly stopAt: SourceProgress | null;
  /** The end of the stream is being logged: nothing is taken beyond it. */
  readonly isStopping: boolean;
  /** A position is being logged. */
  readonly isLogging: boolean;
  /** No other slot table is taken any more. */
  readonly isOver: boolean;
  /** All that earlier attempts may have sent has been sent again. */
  readonly hasRepeatedAll: boolean;
  /** Of batches that may not be sent yet. */
  readonly pendingBytes: number;
  /** Logs where the first attempt begins, so that later ones know the source again. */
  begin(): Promise<void>;
  /** How many records may be taken now. */
  reserved(now: number): Promise<number>;
  /** Takes note of a batch. It may be sent when the promise resolves, or at once where there is none. */
  record(batch: SourceBatch): Promise<void> | null;
  /** The consumers have acknowledged so much. With `isUrgent`, their position is logged without delay. */
  acknowledged(acked: readonly number[], now: number, isUrgent?: boolean): Promise<void> | null;
  /** Ends the stream at the present record. */
  stopHere(): Promise<void>;
  /**
   * Logs `slots`, the last of which deals the records from the present one on. Null: not now, since a successor
   * could have to read records again that went by the tables before those.
   */
  turn(slots: readonly SlotAssignment[], acked: readonly number[]): Promise<void> | null;
  /** Logs that no other slot table is taken any more. */
  finish(): Promise<void>;
}
