/**
 * A gap is a range of messages that a source can no longer read. It fails the job, unless the user has chosen to skip gaps.
 *
 * No broker says where a deleted topic ended, and a message may have followed the last fetch. So a deletion is always a
 * gap. Where topics come and go by design, `onDelete` skips those gaps and no others.
 */
import { gapNote, jobWarningLine, type SourceSpec } from '../../../job/index.ts';
import type { CheckContext, ConnectorContext } from '../../connector.ts';
import { failed, temporary } from '../../external/errors.ts';
import type { SourceOptions } from '../../source.ts';
import type { KafkaSourceOptions } from '../client/options.ts';

type SourceContext = ConnectorContext<KafkaSourceOptions, unknown>;

export class Gaps {
  /** How many unread offsets this attempt has skipped. */
  skipped = 0;
  readonly #context: SourceContext;
  readonly #warn: SourceOptions['warn'];

  /** A running job passes its task, which stores a note for each skipped gap. */
  constructor(context: SourceContext, { warn }: Pick<SourceOptions, 'warn'> = {}) {
    this.#context = context;
    this.#warn = warn;
  }

  /** Resolves once the source may continue after the gap. @throws CONNECTOR_FAILED */
  async pass(gap: string): Promise<void> {
    if (!this.#skips(this.#context.options.onGap))
      throw failed(this.#context, `${gap}; to skip the gap, ${skipping('onGap')}`);
    await this.#report(gap);
  }

  /** The same for a topic that was deleted, and perhaps created again. */
  async passDeletion(gap: string): Promise<void> {
    if (!this.#skipsDeletions)
      throw failed(this.#context, `${gap}; to skip the gap, ${skipping('onDelete')}`);
    await this.#report(gap);
  }

  /** The same for a topic that a pattern no longer finds. Its error is temporary, because a broker's metadata can be out of date. */
  async passTopic(name: string): Promise<void> {
    const gap = `the topic ${name} was deleted or may no longer be read, and may have had unread messages`;
    if (!this.#skipsDeletions)
      throw temporary(this.#context, `${gap}; to continue without it, ${skipping('onDelete')}`);
    await this.#report(gap);
  }

  get #skipsDeletions(): boolean {
    const { onGap, onDelete = onGap } = this.#context.options;
    return this.#skips(onDelete);
  }

  #skips(choice: KafkaSourceOptions['onGap']): boolean {
    return choice === 'skip' || this.#context.env.RAINSTORM_KAFKA_ON_GAP === 'skip';
  }

  async #report(gap: string): Promise<void> {
    const { url, log } = this.#context;
    log.warn('skipped a gap in a Kafka topic', { url, gap });
    await this.#warn?.(gapNote(`the job has skipped a gap in ${url}: ${gap}`));
  }
}

/** Before a job exists, the command itself reports a skipped gap. */
export function gapsAtSubmission(context: CheckContext<KafkaSourceOptions, SourceSpec>): Gaps {
  return new Gaps(context, { warn: async (gap) => context.note(jobWarningLine(gap)) });
}

function skipping(option: 'onGap' | 'onDelete'): string {
  return `add ${option}=skip to the source, or set RAINSTORM_KAFKA_ON_GAP=skip for one run`;
}
