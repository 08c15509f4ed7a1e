/**
 * The warnings that a job's tasks raise while they run, stored in one file per job:
 *
 *   {"topic":"nan","message":"..."}
 *
 * A task appends a warning before it commits the batch that raised it, and adds 1 to its `warnings`
 * count. Several tasks and attempts may append the same topic; readers keep the first.
 */
import { gapLine, isFault, type Warning, warningLine } from '../core/index.ts';
import { jsonLines } from './dead-letter.ts';

/** A note takes the same way, but only states what the job has done, and is printed without the prefix. */
export type JobWarning =
  | {
      readonly topic: string;
      readonly message: Warning;
      readonly isNote?: undefined;
      readonly isGap?: undefined;
    }
  | {
      readonly topic: string;
      readonly message: string;
      readonly isNote: true;
      readonly isGap?: true;
    };

export function jobWarningLine(stored: JobWarning): string {
  if (stored.isGap) return gapLine(stored.message);
  return stored.isNote ? stored.message : warningLine(stored.message);
}

export function warningsFileName(job: string): string {
  return `jobs/${job}/warnings`;
}

/** The first warning of each topic, oldest first. */
export async function readWarnings(
  files: { read(name: string): AsyncIterable<Uint8Array> },
  job: string,
): Promise<JobWarning[]> {
  const found = new Map<string, JobWarning>();
  try {
    for await (const warning of jsonLines<JobWarning>(files.read(warningsFileName(job)))) {
      if (!found.has(warning.topic)) found.set(warning.topic, warning);
    }
  } catch (error) {
    if (!isFault(error, 'FILE_MISSING')) throw error;
  }
  return [...found.values()];
}
