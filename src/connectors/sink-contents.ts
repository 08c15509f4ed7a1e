/** What a savepoint records of the contents of a table or topic, and what a restore finds there. */
import * as z from 'zod';

export const sinkFingerprint = z.discriminatedUnion('kind', [
  z.object({
    kind: z.literal('table'),
    isEmpty: z.boolean(),
    columns: z.array(z.string()),
    /** Of the values in `columns`. It does not depend on the order of the rows. */
    digest: z.string(),
    /** The sink's progress, as its database has it. */
    delivered: z.number().nullable(),
  }),
  z.object({
    kind: z.literal('topic'),
    isEmpty: z.boolean(),
    id: z.string(),
    ends: z.array(z.number()),
  }),
]);

export type SinkFingerprint = z.infer<typeof sinkFingerprint>;

export interface SavedContents {
  readonly savepoint: string;
  /** Wall time. */
  readonly takenAt: number;
  /** The id of the saved job's sink. */
  readonly writer: string;
  readonly fingerprint: SinkFingerprint | undefined;
  /** The id of the scheduled load whose mark is wanted. */
  readonly load?: string | undefined;
}

/** What the latest run of a scheduled load has recorded beside a table (`sql/load-mark.ts`). */
export interface LoadMark {
  readonly run: number;
  readonly hasRows: boolean;
}

export interface ContentsFound {
  readonly matchesFingerprint: boolean;
  readonly isEmpty: boolean;
  /** Its database or cluster has the progress of the saved sink. */
  readonly knowsWriter: boolean;
  /** Whether it has taken other results than those up to the savepoint; null if that does not show. */
  readonly hasMoved: boolean | null;
  readonly mark?: LoadMark | null;
}
