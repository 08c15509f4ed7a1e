import type { Clock, Fault } from '../core/index.ts';
import type { OperatorProcess } from './operator-process.ts';
import type { GroupsFile } from './process-groups.ts';
import type { Protocol } from './protocol.ts';
import type {
  CodeCheck,
  MemoryShortage,
  OperatorEvent,
  RestoreItem,
  TaskLogSink,
} from './types.ts';

/** Settings of a supervisor, and its callbacks. */
export interface SupervisorOptions {
  readonly protocol: Protocol;
  readonly clock: Clock;
  readonly groups: GroupsFile;
  readonly log: TaskLogSink | null;
  readonly deadlineMs: number;
  readonly startDeadlineMs: number;
  readonly maxInFlightBytes: number;
  readonly crashLimit: number;
  readonly rebuild: (() => AsyncIterable<RestoreItem>) | null;
  readonly checkLoaded?: CodeCheck | undefined;
  readonly memoryShortage?: (() => MemoryShortage | null) | undefined;
  /** Takes over a process that waits to run the code after `run()`. */
  readonly keep: (process: OperatorProcess) => void;
  /** A batch has all its answers. */
  readonly onAnswered: () => void;
  readonly onFailed: (error: Fault) => void;
  readonly onEvent: (event: OperatorEvent) => void;
}
