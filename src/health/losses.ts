/** What a job's files say is missing from its results. */
import type { Service } from '../api/index.ts';
import { readWarnings, warningsFileName } from '../job/index.ts';
import type { StoredLetters } from './letter-counter.ts';

export interface Losses {
  readonly letters: StoredLetters;
  /** The input that it has skipped because of `onGap`, one message each. */
  readonly gaps: readonly string[];
}

export const NO_LOSSES: Losses = { letters: { total: 0, open: 0 }, gaps: [] };

export async function readGaps(service: Service, job: string): Promise<string[]> {
  const files = await service.list(warningsFileName(job));
  const warnings = files.length === 0 ? [] : await readWarnings(service, job);
  return warnings.filter(({ isGap }) => isGap).map(({ message }) => message);
}
