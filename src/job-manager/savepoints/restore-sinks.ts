/** How the sinks of a restored job relate to the saved ones. `decide/restored-sinks.ts` pairs them. */
import { canonicalJson, type JobSink } from '../../job/index.ts';
import type { AcceptedDestination } from '../runs/accept-destination.ts';
import type { SavedSink } from './savepoint-file.ts';

export interface RestoredSink {
  readonly destination: AcceptedDestination;
  /** The number of the saved job's sink that it continues; -1 for a new sink. */
  readonly continues: number;
  /** For a HyDFS file that the tasks keep appending to, the job that has created it. */
  readonly createdBy?: string;
}

/** Whether the savepoint itself contains the results of the sink. */
export function isCarried({ kind }: SavedSink): boolean {
  return kind === 'log' || kind === 'table';
}

/** Describes a changed setting with which new results would not fit the earlier ones. Null if there is none. */
export function formChange({ sink: before }: JobSink, { sink: now }: JobSink): string | null {
  const setting = (['format', 'keep', 'keyBy'] as const).find(
    (key) => canonicalJson(before[key]) !== canonicalJson(now[key]),
  );
  if (setting === undefined) return null;
  const was = canonicalJson(before[setting]);
  const is = canonicalJson(now[setting]);
  return `the ${setting} of ${now.file} was ${was}, and is now ${is}; keep it, so that earlier and later results fit together`;
}
