/**
 * Tells a running source its delivered position (`Source.delivered`). It traces one durable position
 * at a time, and then the newest one, so its cost does not grow with the rate of records.
 */
import type { Source } from '../../connectors/index.ts';
import { reasonOf, sleep } from '../../core/index.ts';
import type { ChannelPort } from '../channels/output-port.ts';
import type { SourceProgress } from '../sources/source-state.ts';
import type { TaskContext } from '../tasks/task-context.ts';
import { DeliveryTrace } from './delivery-trace.ts';
import { NOTE_MS } from './notes.ts';

interface Watched {
  readonly source: Pick<Source, 'delivered'>;
  readonly ports: readonly Pick<ChannelPort, 'ackedSeq'>[];
  /** Aborts when the attempt ends. */
  readonly signal: AbortSignal;
}

export class DeliveredWatch {
  readonly #context: TaskContext;
  readonly #watched: Watched;
  /** The newest durable progress. */
  #newest: SourceProgress | null = null;
  #isTracing = false;

  constructor(context: TaskContext, watched: Watched) {
    this.#context = context;
    this.#watched = watched;
  }

  /** The task's log has `progress`. */
  committed(progress: SourceProgress): void {
    if (progress.position === this.#newest?.position) return; // only markers were sent
    this.#newest = progress;
    if (!this.#isTracing) void this.#traceFrom(progress);
  }

  async #traceFrom(first: SourceProgress): Promise<void> {
    const { source, signal } = this.#watched;
    this.#isTracing = true;
    for (let progress = first; ; progress = this.#newest) {
      await this.#untilDelivered(progress);
      if (signal.aborted) return;
      source.delivered?.(progress.position);
      if (this.#newest === null || this.#newest === progress) break;
    }
    this.#isTracing = false;
  }

  async #untilDelivered({ placed }: SourceProgress): Promise<void> {
    const { plan, attempt, services, log } = this.#context;
    const { ports, signal } = this.#watched;
    const trace = new DeliveryTrace(services.fs, plan, attempt, placed);
    let hasWarned = false;
    // While a replica is unavailable, the delivered position only stays behind.
    const notYet = (error: unknown): false => {
      if (!hasWarned && !signal.aborted)
        log.warn('cannot find out what was delivered; retrying', { reason: reasonOf(error) });
      hasWarned = true;
      return false;
    };
    while (!signal.aborted) {
      const isAcked = ports.every((port, i) => port.ackedSeq >= (placed[i] ?? 0));
      if (isAcked && (await trace.advance().catch(notYet))) return;
      await sleep(services.clock, NOTE_MS, signal);
    }
  }
}
