/**
 * Whether a job may continue past input files that are gone or overwritten (`onGap`).
 *
 * The choice is no part of the job's fingerprint, so a job that has failed at a gap resumes with it. A command
 * that resumes the job with another choice appends that to a file:
 *
 *   jobs/<id>/on-gap = *( JSON LF )     ; the last line holds
 */
import { isFault } from '../core/index.ts';
import { jsonLines } from './dead-letter.ts';
import type { JobPlan } from './job-plan.ts';
import type { GAP_CHOICES } from './job-schema.ts';
import type { JobWarning } from './warnings.ts';

export type GapChoice = (typeof GAP_CHOICES)[number];

export function gapChoiceFileName(job: string): string {
  return `jobs/${job}/on-gap`;
}

export async function readGapChoice(
  files: { read(name: string): AsyncIterable<Uint8Array> },
  { id, spec }: Pick<JobPlan, 'id' | 'spec'>,
): Promise<GapChoice> {
  let newest = spec.onGap ?? 'fail';
  try {
    for await (const choice of jsonLines<GapChoice>(files.read(gapChoiceFileName(id))))
      newest = choice;
  } catch (error) {
    if (!isFault(error, 'FILE_MISSING')) throw error;
  }
  return newest;
}

/** Reports input that the job has skipped with the user's consent. Unlike other notes, it is never hidden. */
export function gapNote(message: string): JobWarning {
  return { topic: message, message, isNote: true, isGap: true };
}
