/**
 * Commits the delivered position of a running source to its consumer group, so that Kafka's tools can show its lag.
 * The job resumes from its own log, so a failure is only logged.
 */
import { reasonOf, sleep } from '../../../core/index.ts';
import { Cluster, type KnownCluster } from '../client/cluster.ts';
import { translate } from '../client/failures.ts';
import type { Context } from '../client/security.ts';
import { commitPosition } from './consumer-group.ts';
import type { TopicOffsets } from './source-position.ts';

const INTERVAL_MS = 1000;
/** Brokers drop the offsets of a group without members after a week by default, so they are renewed. */
const RENEW_MS = 60_000;

export class GroupPublisher {
  readonly #context: Context;
  readonly #known: KnownCluster;
  readonly #group: string;
  readonly #closed = new AbortController();
  #running: Promise<void> | null = null;
  /** Its own connections: those of the source wait for new messages, and end with the attempt. */
  #cluster: Cluster | null = null;
  #offsets: readonly TopicOffsets[] = [];
  #published: { readonly offsets: readonly TopicOffsets[]; readonly at: number } | null = null;
  #hasWarned = false;

  constructor(context: Context, known: KnownCluster, group: string) {
    // The job does not wait for these commits, so their retries are brief and are not shown.
    this.#context = { ...context, signal: this.#closed.signal, waitsFor: undefined };
    this.#known = known;
    this.#group = group;
  }

  set(offsets: readonly TopicOffsets[]): void {
    this.#offsets = offsets;
    this.#running ??= this.#run();
  }

  /** Commits nothing more, because the job's own last commit (`consumer-group.ts`) may be under way. */
  async close(): Promise<void> {
    this.#closed.abort();
    await this.#running;
  }

  async #run(): Promise<void> {
    while (!this.#closed.signal.aborted) {
      await this.#publish();
      await sleep(this.#context.clock, INTERVAL_MS, this.#closed.signal);
    }
  }

  async #publish(): Promise<void> {
    const { clock, log } = this.#context;
    const [offsets, at] = [this.#offsets, clock.now()];
    if (offsets.length === 0) return;
    if (this.#published?.offsets === offsets && at - this.#published.at < RENEW_MS) return;
    try {
      const cluster = this.#cluster ?? (await Cluster.connect(this.#context, this.#known));
      this.#cluster = cluster;
      await commitPosition(cluster, this.#group, offsets);
      this.#published = { offsets, at };
      this.#hasWarned = false;
    } catch (error) {
      this.#cluster?.close();
      this.#cluster = null;
      if (this.#hasWarned || this.#closed.signal.aborted) return;
      this.#hasWarned = true;
      const reason = reasonOf(translate(this.#context, error));
      log.warn('cannot commit offsets, so Kafka tools show too much lag', {
        group: this.#group,
        reason,
      });
    }
  }
}
