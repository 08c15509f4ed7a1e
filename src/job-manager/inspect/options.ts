import type { KnownJobs } from '../runs/known-jobs.ts';
import type { CodeUpdateOptions } from '../update/code-update.ts';

/** An inspection changes no job and no sink. It writes only files that no job uses yet. */
export interface InspectOptions extends CodeUpdateOptions {
  readonly known: KnownJobs;
  /** Connectors then wait for no lock. */
  readonly isDryRun?: boolean;
  /** Jobs at work belong to the processes that wait for them: none is ended for another one. */
  readonly sparesWorking?: boolean;
}
