import type { KnownJobs } from '../runs/known-jobs.ts';
import type { CodeUpdateOptions } from '../update/code-update.ts';

/** An inspection changes no job and no sink. It writes only files that no job uses yet. */
export interface InspectOptions extends CodeUpdateOptions {
  readonly known: KnownJobs;
  /** Connectors then wait for no lock. */
  readonly isDryRun?: boolean;
  /** True in a local run, where a running job belongs to its own process and no other command may end it. */
  readonly sparesWorking?: boolean;
}
