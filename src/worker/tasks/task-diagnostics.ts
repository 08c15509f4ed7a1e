/**
 * The engine's lines in a task's diagnostic log, interleaved with its operators' stderr.
 *
 *   2026-03-01T12:00:00.000Z rainstorm: restart of copy/say[0], attempt 2, node 127.0.0.1:7070, pid 41
 *   2026-03-01T12:00:00.100Z rainstorm: duplicate rejected in.txt:5
 *   2026-03-01T12:00:00.200Z rainstorm: output "Street": "41"
 *
 * Invariants
 * Y1  Each record dropped as a duplicate gets a line with its id, up to `DUPLICATE_LINES` per
 *     second. One more line counts the rest, so the log adds up to the counts. The records of a
 *     binary block have no ids, and share a line.
 * Y2  Outputs are logged only once they are durable, never from a batch that did not commit: one
 *     per batch, up to `SAMPLE_LINES` per second, or all of them (`logOutputs`).
 * Y3  Logging never fails or blocks a task (see `TaskLog`).
 */

import type { Clock, Logger, Timer } from '../../core/index.ts';
import type { LogFormat, OutputLogging } from '../../job/index.ts';
import { shownResults } from '../../kernels/index.ts';
import { type OperatorEvent, TaskLog, type TaskLogSink } from '../../operator/index.ts';
import {
  type Block,
  decodeBlock,
  decodeIds,
  formatTupleId,
  isBinaryBlock,
} from '../../tuples/index.ts';
import type { StagedOutput } from '../commits/staged-batch.ts';

/** Lines per second for duplicate records. */
export const DUPLICATE_LINES = 1000;
/** Lines per second for sampled outputs. */
export const SAMPLE_LINES = 5;
const SECOND_MS = 1000;
/** Characters of a key or value that are shown. */
const SHOWN_CHARS = 200;
/** A log of all outputs may be larger than one of samples, but is still bounded. */
const FULL_LOG_BYTES = 256 * 1024 * 1024;

export interface TaskDiagnosticsOptions {
  readonly path: string;
  /** `name/stage[index]` */
  readonly task: string;
  readonly epoch: number;
  /** where it runs */
  readonly node: string;
  readonly outputs: OutputLogging;
  /** names of the sources, for record ids */
  readonly sources: readonly string[];
  readonly clock: Clock;
  readonly logger: Logger;
}

export class TaskDiagnostics implements TaskLogSink {
  readonly #options: TaskDiagnosticsOptions;
  readonly #log: TaskLog;
  readonly #duplicates: Budget;
  readonly #samples: Budget;

  constructor(options: TaskDiagnosticsOptions) {
    this.#options = options;
    const { path, clock, logger, outputs } = options;
    const full = { bytesMax: FULL_LOG_BYTES, rateMax: Number.POSITIVE_INFINITY };
    this.#log = new TaskLog({ path, clock, logger, ...(outputs === 'all' ? full : {}) });
    this.#duplicates = new Budget(clock, DUPLICATE_LINES, (more) =>
      this.line(
        `duplicates rejected: ${more} more (at most ${DUPLICATE_LINES} are logged per second)`,
      ),
    );
    this.#samples = new Budget(clock, SAMPLE_LINES, () => undefined);
  }

  /** What an operator wrote to stderr. */
  write(bytes: Uint8Array): void {
    this.#log.write(bytes);
  }

  /** Logs that the attempt is running. */
  started(pids: readonly number[], operator: string): void {
    const { task, epoch, node } = this.#options;
    const kind = epoch === 1 ? 'start' : 'restart';
    const processes = pids.length === 0 ? '' : `, pid ${pids.join(' ')}`;
    this.line(`${kind} of ${task}, attempt ${epoch}, node ${node}${processes}, ${operator}`);
  }

  /** The attempt is over. */
  ended(how: string): void {
    const { task, epoch } = this.#options;
    this.line(`end of ${task}, attempt ${epoch}: ${how}`);
  }

  /** Something happened to a process of the operator. */
  operator(event: OperatorEvent): void {
    if (event.kind === 'exited') this.line(`operator pid ${event.pid} ended: ${event.how}`);
    else if (event.kind === 'restarting') this.line(`restarting the operator: ${event.why}`);
    else if (event.kind === 'started') this.line(`operator started, pid ${event.pid}`);
    else if (event.kind === 'dead-input') this.line(`dead letter: ${event.reason}`);
  }

  /** The first `count` records of `bytes` were duplicates (Y1). */
  rejected(bytes: Uint8Array, count: number): void {
    const lines = this.#duplicates.take(count);
    if (isBinaryBlock(bytes)) {
      if (lines > 0) this.line(`duplicates rejected: ${lines} from an earlier step`);
      return;
    }
    const block = decodeIds(bytes);
    for (let i = 0; i < lines; i++) {
      this.line(`duplicate rejected ${formatTupleId(this.#options.sources, block, i)}`);
    }
  }

  /** Logs outputs that are durable (Y2); they are blocks, or lines for the sink. */
  emitted(staged: readonly StagedOutput[], shape: 'partition' | LogFormat): void {
    const { outputs: wanted } = this.#options;
    const outputs = staged.filter(({ isOpaque }) => isOpaque !== true);
    if (wanted === 'none' || outputs.length === 0) return;
    if (wanted === 'all') {
      for (const { bytes, count } of outputs) this.#show(bytes, count, shape);
    } else if (this.#samples.take(1) === 1) this.#show(outputs[0].bytes, 1, shape);
  }

  /** Writes one line. */
  line(text: string): void {
    const at = new Date(this.#options.clock.wall()).toISOString();
    this.#log.write(Buffer.from(`${at} rainstorm: ${text}\n`));
  }

  close(): void {
    this.#duplicates.close();
    this.#samples.close();
    this.#log.close();
  }

  #show(bytes: Uint8Array, count: number, shape: 'partition' | LogFormat): void {
    if (shape !== 'partition') {
      const most = 4 * (SHOWN_CHARS + 1);
      for (const text of shownResults(bytes, shape, { count, most }))
        this.line(`output ${shown(text)}`);
      return;
    }
    const block = decodeBlock(bytes);
    for (let i = 0; i < count; i++) this.line(`output ${tupleText(block, i)}`);
  }
}

function tupleText({ keys, keyEnds, values, valueEnds }: Block, i: number): string {
  const key = Buffer.from(keys.subarray(i === 0 ? 0 : keyEnds[i - 1], keyEnds[i]));
  const value = Buffer.from(values.subarray(i === 0 ? 0 : valueEnds[i - 1], valueEnds[i]));
  return `${shown(key.toString('utf8'))}: ${shown(value.toString('utf8'))}`;
}

/** Escapes `text` onto one line and truncates it. */
function shown(text: string): string {
  const cut = text.length > SHOWN_CHARS ? `${text.slice(0, SHOWN_CHARS)}...` : text;
  return JSON.stringify(cut);
}

/** A rate limit per second; the excess is reported as one count at the end of the second. */
class Budget {
  readonly #clock: Clock;
  readonly #perSecond: number;
  readonly #beyond: (count: number) => void;
  #left: number;
  #missed = 0;
  #timer: Timer | null = null;

  constructor(clock: Clock, perSecond: number, beyond: (count: number) => void) {
    this.#clock = clock;
    this.#perSecond = perSecond;
    this.#beyond = beyond;
    this.#left = perSecond;
  }

  /** How many of `count` are within the limit. */
  take(count: number): number {
    this.#timer ??= this.#clock.timer(SECOND_MS, () => this.#renew());
    const given = Math.min(count, this.#left);
    this.#left -= given;
    this.#missed += count - given;
    return given;
  }

  close(): void {
    this.#timer?.cancel();
    this.#renew();
  }

  #renew(): void {
    this.#timer = null;
    this.#left = this.#perSecond;
    if (this.#missed > 0) this.#beyond(this.#missed);
    this.#missed = 0;
  }
}
