/** What a command would do. `--dry-run --json` prints it, so its fields and codes stay as they are. */
import type { JobState } from '../control/index.ts';

export interface DryRun {
  readonly name: string;
  /** The job of that name that exists now. */
  readonly job: { readonly id: string; readonly state: JobState } | null;
  readonly action:
    | 'start'
    | 'restore'
    | 'resume'
    | 'attach'
    | 'update'
    | 'rebuild'
    | 'new-version'
    | 'finish-stop'
    | 'nothing'
    | 'finish-output'
    | 'finish-version'
    | 'refuse';
  readonly sources: readonly Effect[];
  /** The outputs of queries, and stateful Python steps. */
  readonly views: readonly Effect[];
  readonly sinks: readonly Effect[];
  /** The unfinished jobs that would end, and lose their state. */
  readonly discards: readonly {
    readonly id: string;
    readonly name: string;
    readonly state: JobState;
  }[];
  readonly notes: readonly string[];
  /** Why the command would be refused, each with its remedies and its exit code. */
  readonly obstacles: readonly {
    readonly code: string;
    readonly message: string;
    readonly exit: 1 | 2 | 3 | 4;
  }[];
}

export interface Effect {
  readonly kind: string;
  readonly name: string;
  /** For programs; `text` says the same to people. */
  readonly action: string;
  readonly text: string;
  /** Of a sink, as counted now; null where rows cannot be counted, as in a file or a topic. */
  readonly rowsDeleted?: number | null;
  readonly rowsKept?: number | null;
}
