/** Which code a job runs, once that has changed. A job that still runs its first code has none. */
import * as z from 'zod';

export interface JobCode {
  /** Random. It selects the job's uploaded files, and identifies a repeated request. */
  readonly id: string;
  /** The job's first code is revision 1. */
  readonly revision: number;
  /** By step, the revision before which its state no longer counts. */
  readonly dropped?: Readonly<Record<string, number>> | undefined;
}

export const jobCodeSchema = z.strictObject({
  id: z.string().min(1).max(64),
  revision: z.int().min(2),
  dropped: z.record(z.string(), z.int().min(2)).optional(),
});

/** The revision after `code`, in which the steps `dropState` start empty. */
export function nextCode(
  code: JobCode | undefined,
  id: string,
  dropState: readonly string[] = [],
): JobCode {
  const revision = (code?.revision ?? 1) + 1;
  const dropped = {
    ...code?.dropped,
    ...Object.fromEntries(dropState.map((step) => [step, revision])),
  };
  return { id, revision, ...(Object.keys(dropped).length > 0 && { dropped }) };
}
