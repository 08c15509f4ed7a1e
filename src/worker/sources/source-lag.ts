/**
 * Measures how old the records of a followed source are that its consumers have not acknowledged. A
 * record's age counts from its commit, if the source knows that, and otherwise from when the task
 * first saw it.
 */
import type { Source, SourceStep } from '../../connectors/index.ts';
import type { Clock } from '../../core/index.ts';
import type { TaskLag } from '../../wire/index.ts';
import type { OutputPort } from '../channels/output-port.ts';
import { Unacked } from '../channels/unacked.ts';
import { Backlog } from '../tasks/backlog.ts';

export class SourceLag {
  readonly #clock: Clock;
  readonly #source: Source;
  readonly #unacked: Unacked;
  readonly #unread = new Backlog();
  /** When the attempt began; null once it has read what the source had then. */
  #startedAt: number | null;
  /** How old the latest acknowledged records were when they were acknowledged. */
  #passedMs = 0;

  constructor(clock: Clock, source: Source, ports: readonly OutputPort[]) {
    this.#clock = clock;
    this.#source = source;
    this.#unacked = new Unacked(ports);
    this.#startedAt = clock.wall();
  }

  get current(): TaskLag {
    const oldest = Math.min(this.#unacked.oldest ?? this.#clock.wall(), this.unreadSince);
    const start = this.#startedAt !== null && { isCatchingUp: true };
    return { waitingMs: this.#ageOf(oldest), passedMs: this.#passedMs, ...start };
  }

  /** The wall time of the oldest record that has not been read; the present if there is none. */
  get unreadSince(): number {
    const { intake, bytesRead, unreadSince } = this.#source;
    const wall = this.#clock.wall();
    const seenAt = intake === undefined ? this.#unread.oldestAfter(bytesRead) : null;
    return intake?.oldestCommitAt ?? unreadSince ?? this.#startedAt ?? seenAt ?? wall;
  }

  /** Notes that the source has `bytes` unread bytes. */
  sawUnread(bytes: number): void {
    if (bytes > 0) this.#unread.reached(this.#source.bytesRead + bytes, this.#clock.wall());
  }

  /**
   * Call it once the records of a read have their sequence numbers.
   * @param since the value of `unreadSince` before that read
   */
  took(step: SourceStep, since: number): void {
    if (step.kind === 'records' && step.count > 0) this.#unacked.add(since);
    const { isReachable, hasGivenAll } = this.#source;
    const mayHaveMore = isReachable === false && hasGivenAll !== true;
    if (step.kind === 'records' || mayHaveMore) return;
    // The source has been read to its present end.
    this.#startedAt = null;
    this.#unread.clear();
  }

  progressed(): void {
    const since = this.#unacked.takeAcked();
    if (since !== null) this.#passedMs = this.#ageOf(since);
  }

  #ageOf(wall: number): number {
    return Math.max(0, Math.round(this.#clock.wall() - wall));
  }
}
