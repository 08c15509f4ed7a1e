/** A gap is a range of messages that a source can no longer read. It fails the job, unless the user has chosen to skip gaps. */
import type { ConnectorContext } from '../../connector.ts';
import { failed, temporary } from '../../external/errors.ts';
import type { SourceOptions } from '../../source.ts';
import type { KafkaSourceOptions } from '../client/options.ts';

type SourceContext = ConnectorContext<KafkaSourceOptions, unknown>;

const SKIPPING = 'resume the job with RAINSTORM_KAFKA_ON_GAP=skip in the environment';

export class Gaps {
  readonly #context: SourceContext;
  readonly #warn: SourceOptions['warn'];

  /** @param task that of a running job, which stores a warning for each skipped gap */
  constructor(context: SourceContext, task: Pick<SourceOptions, 'warn'> = {}) {
    this.#context = context;
    this.#warn = task.warn;
  }

  /** Resolves once the source may continue after the gap. @throws CONNECTOR_FAILED */
  async pass(gap: string): Promise<void> {
    if (!this.#areSkipped) throw failed(this.#context, `${gap}; to skip the gap, ${SKIPPING}`);
    await this.#report(gap);
  }

  /** The same for a deleted topic. Its error is temporary, because a broker's metadata can be out of date. */
  async passTopic(name: string): Promise<void> {
    const gap = `the topic ${name} was deleted or may no longer be read, and may have had unread messages`;
    if (!this.#areSkipped)
      throw temporary(this.#context, `${gap}; to continue without it, ${SKIPPING}`);
    await this.#report(gap);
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
