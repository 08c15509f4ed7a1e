/**
 * The source of a lookup table that may change while its job runs. It sends one whole version after another, and
 * stays open until the leader ends it. The task logs the rows, so recovery never needs an earlier version's file.
 *
 * Invariants
 *   T1  A version gets a count that no logged row has. One that a crash has cut short is never completed.
 *   T2  The join waits for a version of the job's generation. Such a version is always sent, the source does not end
 *       before it, and an error other than an outage fails the job.
 *   T3  Any later version is sent only if its rows differ. If it cannot be read, the user is warned, and the last
 *       version stays in use until the next interval.
 */
import { fault, isFault, processEnvironment, reasonOf, type Timer } from '../../core/index.ts';
import type { JobWarning } from '../../job/index.ts';
import { Outage } from '../external/outage.ts';
import type { Source, SourceOptions, SourceRecords, SourceStep } from '../source.ts';
import { fileSignature } from './file-signature.ts';
import { readTable, type TableContent, type TableVersion } from './read-table.ts';

/** The longest delay of a timer. */
const DELAY_MS_MAX = 2 ** 31 - 1;
const NO_ROWS: SourceRecords = { kind: 'records', count: 0, bytes: 0, blocks: [], missing: [] };

export interface TablePosition {
  /** Bytes read, under the name that the source log has for every source. */
  readonly offset: number;
  /** How many versions have been begun. */
  readonly count: number;
  /** The newest complete version. */
  readonly sent: (TableVersion & { readonly generation: number }) | null;
}

export const UNREAD_TABLE: TablePosition = { offset: 0, count: 0, sent: null };

type Phase =
  | { readonly kind: 'due' }
  | { readonly kind: 'reading' }
  | ({
      readonly kind: 'sending';
      readonly steps: SourceRecords[];
      readonly count: number;
    } & TableVersion)
  | { readonly kind: 'idle'; readonly timer: Timer | null }
  | { readonly kind: 'failed'; readonly error: unknown };

export class ReloadedTable implements Source {
  readonly name: string;
  readonly isReplayable = false;
  position: TablePosition;
  warnings = 0;
  readonly #options: SourceOptions;
  readonly #generation: number;
  readonly #everyMs: number | undefined;
  readonly #stop = new AbortController();
  #phase: Phase;
  #reading: Promise<void> = Promise.resolve();
  #warned: string | null = null;
  /** Of the files when a later version was last read. */
  #signature: string | null = null;

  constructor(options: SourceOptions) {
    const { sources, tableGeneration = 0 } = options.plan.spec;
    const { file, reload } = sources[options.index];
    this.name = file;
    this.position = (options.from as TablePosition | null) ?? UNREAD_TABLE;
    this.#options = options;
    this.#generation = tableGeneration;
    this.#everyMs = reload?.everyMs;
    const isDue = this.#isAwaited || this.#everyMs !== undefined;
    this.#phase = isDue ? { kind: 'due' } : { kind: 'idle', timer: null };
  }

  /** The source does not end before it has sent the version that the join waits for (T2). */
  get canEnd(): boolean {
    return !this.#isAwaited;
  }

  get bytesRead(): number {
    return this.position.offset;
  }

  async unreadBytes(): Promise<number> {
    const steps = this.#phase.kind === 'sending' ? this.#phase.steps : [];
    return steps.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  async take(first: number): Promise<SourceStep> {
    const phase = this.#phase;
    if (this.#options.until !== null) return { kind: 'end' };
    if (phase.kind === 'failed') throw phase.error;
    if (phase.kind === 'sending') return this.#next(phase);
    if (phase.kind === 'due') {
      this.#phase = { kind: 'reading' };
      this.#reading = this.#reload(first).catch((error: unknown) => {
        this.#enter({ kind: 'failed', error });
      });
    }
    return { kind: 'waiting' };
  }

  /** The source is ending, so a version that is being read is no longer needed. */
  confirm(): Promise<void> {
    return this.close();
  }

  async close(): Promise<void> {
    this.#stop.abort();
    if (this.#phase.kind === 'idle') this.#phase.timer?.cancel();
    await this.#reading;
  }

  get #isAwaited(): boolean {
    return this.position.sent?.generation !== this.#generation;
  }

  #next({ steps, count, rows, digest, absent }: Phase & { kind: 'sending' }): SourceRecords {
    const step = steps.shift() ?? NO_ROWS;
    const [generation, complete] = [this.#generation, steps.length === 0];
    const sent = complete
      ? { generation, rows, digest, ...(absent && { absent }) }
      : this.position.sent;
    this.position = { offset: this.position.offset + step.bytes, count, sent };
    if (complete) {
      this.#options.log.info('loaded the lookup table', { source: this.name, rows });
      this.#rest();
    }
    return { ...step, table: { generation, count, ...(complete && { complete }) } };
  }

  async #reload(first: number): Promise<void> {
    const { sent, count } = this.position;
    const content = await (this.#isAwaited ? this.#readAwaited(first) : this.#readLater(first));
    if (content === null || (!this.#isAwaited && content.digest === sent?.digest))
      return this.#rest();
    if (content.rows === 0 && (sent?.rows ?? 0) > 0) {
      const message = `the lookup table ${this.name} has no rows any more, so nothing matches`;
      await this.#warn({ topic: message, message, isNote: true });
    }
    // Each version gets a count that no logged row has (T1).
    this.#enter({ kind: 'sending', ...content, steps: [...content.steps], count: count + 1 });
  }

  /** Reads the version that the join waits for. An error other than an outage fails the job (T2). */
  async #readAwaited(first: number): Promise<TableContent> {
    const { clock, log, waitsFor, env = processEnvironment() } = this.#options;
    const { signal } = this.#stop;
    const outage = new Outage({ url: this.name, env, clock, log, signal, waitsFor });
    for (;;) {
      try {
        const content = await this.#read(first);
        outage.end();
        return content;
      } catch (error) {
        await outage.wait(error);
      }
    }
  }

  /** Reads a later version. If that fails, warns and keeps the last one in use (T3). */
  async #readLater(first: number): Promise<TableContent | null> {
    const { waitsFor, log } = this.#options;
    try {
      const signature = await fileSignature(this.#options);
      if (signature !== null && signature === this.#signature) return null;
      this.#signature = null;
      const content = await this.#read(first);
      this.#signature = signature;
      if (this.#warned !== null) log.info('the lookup table can be read again');
      this.#warned = null;
      waitsFor?.(null);
      return content;
    } catch (error) {
      this.#stop.signal.throwIfAborted();
      const stale = fault('TABLE_NOT_RELOADED', { source: this.name, reason: causeOf(error) });
      waitsFor?.(stale);
      if (stale.message !== this.#warned) log.warn(stale.message);
      this.#warned = stale.message;
      return null;
    }
  }

  #read(first: number): Promise<TableContent> {
    const { env = processEnvironment() } = this.#options;
    const previous = this.position.sent;
    return readTable({ ...this.#options, env, signal: this.#stop.signal, first, previous });
  }

  async #warn(found: JobWarning): Promise<void> {
    const { log, warn } = this.#options;
    log.warn(found.message);
    await warn?.({ ...found, topic: `table ${this.position.count} ${found.topic}` });
    this.warnings += 1;
  }

  #rest(): void {
    if (this.#stop.signal.aborted) return;
    const due = (): void => this.#enter({ kind: 'due' });
    const everyMs = this.#everyMs;
    const timer =
      everyMs === undefined
        ? null
        : this.#options.clock.timer(Math.min(everyMs, DELAY_MS_MAX), due);
    this.#phase = { kind: 'idle', timer };
  }

  #enter(phase: Phase): void {
    if (this.#stop.signal.aborted) return;
    this.#phase = phase;
    this.#options.arrived();
  }
}

/** Without the remedy, which is meant for a job that cannot start. */
export function causeOf(error: unknown): string {
  return isFault(error, 'TABLE_INCOMPLETE') || isFault(error, 'FIELD_UNKNOWN')
    ? error.message
    : reasonOf(error).split('; ')[0];
}
