/** The result of running a batch through the operator, before it is committed. */
import { assert } from '../../core/index.ts';
import type { Resend } from '../../job/index.ts';
import type { NamedCount } from '../../operator/index.ts';
import type { NextBundles } from '../channels/bundle-order.ts';

/** The part of a batch that came from one producer. */
export interface ConsumedInput {
  /** index in the list of this task's producers */
  readonly producer: number;
  readonly fromEpoch: number;
  /** everything up to this number is consumed with the batch */
  readonly lastSeq: number;
  /** how many of its records are in the batch; 0 if it only ended */
  readonly tuples: number;
  /** the producer ended here */
  readonly ended: boolean;
  /** a bundle is complete with `lastSeq` (`channels/bundle-order.ts`) */
  readonly nextBundles?: NextBundles | undefined;
}

/** Output records for one consumer, as the bytes of one block (or of sink lines). */
export interface StagedOutput {
  /** index in the list of this task's output ports */
  readonly port: number;
  readonly count: number;
  readonly bytes: Uint8Array;
  /** the same sink lines for the task's log */
  readonly compressed?: Uint8Array | undefined;
  /** records for another part, which users must not see */
  readonly isOpaque?: boolean;
}

/** An input on which the operator failed. */
export interface StagedDeath {
  readonly id: string;
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly reason: string;
  readonly trace: string;
  /** when it was staged, in milliseconds since 1970; a letter that is written again keeps it */
  readonly at?: number | undefined;
  readonly offset?: string | undefined;
  readonly source?: string | undefined;
  readonly step?: string | undefined;
  readonly resend?: Resend | undefined;
}

export interface StagedBatch {
  readonly inputs: readonly ConsumedInput[];
  readonly outputs: readonly StagedOutput[];
  readonly deaths: readonly StagedDeath[];
  /** the input block to keep for replay into a stateful operator, and the records to omit */
  readonly keep: { readonly block: Uint8Array; readonly dead: readonly number[] } | null;
  /** changes to the operator's state, if the log holds its changelog */
  readonly changes?: readonly Uint8Array[];
  /** what a stream has counted */
  readonly counted?: readonly NamedCount[];
  readonly tuplesIn: number;
  readonly tuplesOut: number;
  readonly filtered: number;
  /** for each field of the next stage's `keyBy`, how many outputs lacked it */
  readonly missing?: readonly number[];
  /** A query has more parts of a large flush. */
  readonly isPostponed?: boolean;
  /** The last batch of the task: what its operator answered after the end of its input. */
  readonly isLast?: boolean;
}

/** One batch for several that the operator answered together. None of them keeps its input. */
export function combineStaged(batches: readonly StagedBatch[]): StagedBatch {
  if (batches.length === 1) return batches[0];
  assert(
    batches.every(({ keep }) => keep === null),
    'an operator that is rebuilt from its input answers each batch by itself',
  );
  const sum = (of: (batch: StagedBatch) => number): number =>
    batches.reduce((total, batch) => total + of(batch), 0);
  const changes = batches.flatMap((batch) => batch.changes ?? []);
  return {
    ...batches[batches.length - 1],
    inputs: batches.flatMap(({ inputs }) => inputs),
    outputs: batches.flatMap(({ outputs }) => outputs),
    deaths: batches.flatMap(({ deaths }) => deaths),
    ...(changes.length > 0 && { changes }),
    counted: batches.flatMap(({ counted = [] }) => counted),
    tuplesIn: sum(({ tuplesIn }) => tuplesIn),
    tuplesOut: sum(({ tuplesOut }) => tuplesOut),
    filtered: sum(({ filtered }) => filtered),
  };
}
