/** The log of a source task. What it holds depends on whether the source can be re-read. */
import type { WalOutput } from '../../kernels/index.ts';
import type { SlotAssignment } from '../channels/tuple-routes.ts';
import type { SourceProgress } from './source-state.ts';

/** Records that were taken from the source and numbered. */
export interface SourceBatch {
  readonly outputs: readonly WalOutput[];
  /** the progress after these records */
  readonly progress: SourceProgress;
  /** their size in the source */
  readonly bytes: number;
}

export interface SourceLog {
  /** The progress after the last records read. */
  readonly current: SourceProgress;
  /** Where the stream ends, if the user stopped it. */
  readonly stopAt: SourceProgress | null;
  /** The end of the stream is being logged: nothing is read beyond it. */
  readonly isStopping: boolean;
  /** A position is being logged. */
  readonly isLogging: boolean;
  /** No further slot table is accepted. */
  readonly isOver: boolean;
  /** All that earlier attempts may have sent has been sent again. */
  readonly hasRepeatedAll: boolean;
  /** Bytes of the batches that may not be sent yet. */
  readonly pendingBytes: number;
  /** Logs the first attempt's starting position, so that later attempts recognize the source. */
  begin(): Promise<void>;
  /** How many records may be taken now. */
  reserved(now: number): Promise<number>;
  /** Records a batch. It may be sent when the promise resolves, or at once if null is returned. */
  record(batch: SourceBatch): Promise<void> | null;
  /** Notes the consumers' acks. With `isUrgent`, their position is logged without delay. */
  acknowledged(acked: readonly number[], now: number, isUrgent?: boolean): Promise<void> | null;
  /** Ends the stream at the present record. */
  stopHere(): Promise<void>;
  /**
   * Logs `slots`, the last of which routes from the current record on. Returns null if that must
   * wait, because a successor might have to re-read records routed by even older tables.
   */
  turn(slots: readonly SlotAssignment[], acked: readonly number[]): Promise<void> | null;
  /** Logs that no further slot table is accepted. */
  finish(): Promise<void>;
}
