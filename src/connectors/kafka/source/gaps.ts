/**
 * A gap is a range of messages that a source can no longer read. It fails the job, unless the user has chosen to skip gaps.
 *
 * No broker says where a deleted topic ended, so a deletion is a gap. The exception is a topic of a pattern that the
 * running source had read to its end just before. It gets a warning, since a message may have come in between.
 */
import type { ConnectorContext } from '../../connector.ts';
import { failed, temporary } from '../../external/errors.ts';
import type { SourceOptions } from '../../source.ts';
import type { KafkaSourceOptions } from '../client/options.ts';

type SourceContext = ConnectorContext<KafkaSourceOptions, unknown>;

const SKIPPING = 'resume the job with RAINSTORM_KAFKA_ON_GAP=skip in the environment';

/** How old the last sight of a topic's end may be when the topic is found to be deleted. It covers opening again. */
const SEEN_END_MS = 5000;

/** Where each partition of a topic ended at the wall time `at`. */
export interface SeenEnd {
  readonly offsets: readonly number[];
  readonly at: number;
}

interface DeletedTopic {
  readonly name: string;
  readonly id: string | null;
  /** How far the source has read it. */
  readonly offsets: readonly number[];
}

/** By attempt and topic id. A deletion fails the fetch, so the source that sees it is a later one. */
const seenEnds = new WeakMap<object, Map<string, SeenEnd>>();

export class Gaps {
  readonly #context: SourceContext;
  readonly #warn: SourceOptions['warn'];
  readonly #seenEnds: Map<string, SeenEnd>;

  /** A running job passes its task, which stores a warning for each skipped gap. */
  constructor(
    context: SourceContext,
    { warn, attempt = {} }: Pick<SourceOptions, 'warn' | 'attempt'> = {},
  ) {
    this.#context = context;
    this.#warn = warn;
    this.#seenEnds = seenEnds.get(attempt) ?? new Map();
    seenEnds.set(attempt, this.#seenEnds);
  }

  noteEnd(topicId: string, end: SeenEnd): void {
    this.#seenEnds.set(topicId, end);
  }

  /** Resolves once the source may continue after the gap. @throws CONNECTOR_FAILED */
  async pass(gap: string): Promise<void> {
    if (!this.#areSkipped) throw failed(this.#context, `${gap}; to skip the gap, ${SKIPPING}`);
    await this.#report(gap);
  }

  /** The same for a deleted topic. Its error is temporary, because a broker's metadata can be out of date. */
  async passTopic(topic: DeletedTopic): Promise<void> {
    const { name } = topic;
    const gap = `the topic ${name} was deleted or may no longer be read, and may have had unread messages`;
    if (this.#areSkipped) return this.#report(gap);
    if (!this.#wasReadToItsEnd(topic))
      throw temporary(this.#context, `${gap}; to continue without it, ${SKIPPING}`);
    const message = `the topic ${name} of ${this.#context.url} was deleted or may no longer be read; the job had read all that it had at the last fetch, and continues without it`;
    await this.#warn?.({ topic: message, message });
  }

  #wasReadToItsEnd({ id, offsets }: DeletedTopic): boolean {
    const end = id === null ? undefined : this.#seenEnds.get(id);
    if (end === undefined || this.#context.clock.wall() - end.at > SEEN_END_MS) return false;
    return end.offsets.every((offset, index) => (offsets[index] ?? 0) >= offset);
  }

  get #areSkipped(): boolean {
    const { options, env } = this.#context;
    return options.onGap === 'skip' || env.RAINSTORM_KAFKA_ON_GAP === 'skip';
  }

  async #report(gap: string): Promise<void> {
    const { url, log } = this.#context;
    log.warn('skipped a gap in a Kafka topic', { url, gap });
    const message = `the job has skipped a gap in ${url}: ${gap}`;
    await this.#warn?.({ topic: message, message });
  }
}
