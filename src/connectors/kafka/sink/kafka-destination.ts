/**
 * Writes batches of results to a Kafka topic. Each append is one transaction that holds the results
 * and a message in the *progress topic*, which says how far the job has delivered. So
 * `read_committed` consumers see each result once.
 *
 * A transaction ends with a *marker* in each of its partitions. Kafka can drop one, which may leave
 * a *partial* batch that only some partitions have committed. The next append then writes the rest.
 *
 * A later attempt of the job has a higher epoch, and must win. But Kafka fences in favor of the
 * producer that started last, whatever its epoch. So opening has four steps:
 * 1. Read the progress topic, and give up if a higher epoch is in it. Without this, an old attempt
 *    and its successor would keep fencing each other.
 * 2. Start the producer, which fences the previous one and ends its transaction.
 * 3. End what dropped markers have left open (`recovery.ts`).
 * 4. Write a claim with this epoch, read up to it, and check the epoch again. Everything that an
 *    earlier producer committed is before the claim, also if the broker in step 1 was out of date.
 *
 * A fenced producer reports an outage, since Kafka fences after a transaction timeout too. Opening
 * again then shows whether there is a successor.
 */
import { assert, present } from '../../../core/index.ts';
import type { SinkSpec } from '../../../job/index.ts';
import type { CheckedContext } from '../../connector.ts';
import type {
  DeliveryBatch,
  Destination,
  DestinationOptions,
  Rejection,
} from '../../destination.ts';
import { asRetryable, failed, fenced, temporary, timedOut } from '../../external/errors.ts';
import { changeRejected } from '../../external/mirror-errors.ts';
import { BadData } from '../../schemas/bad-data.ts';
import { Cluster, type KnownCluster, REQUEST_TIMEOUT_MS, type Topic } from '../client/cluster.ts';
import { translating } from '../client/failures.ts';
import { type KafkaSinkOptions, parseUrl } from '../client/options.ts';
import { type Messages, type Outgoing, Producer } from '../client/producer.ts';
import { DEFAULT_PROGRESS_TOPIC, openProgressTopic } from '../client/progress-topic.ts';
import { LiveKeys } from './live-keys.ts';
import type { Spans } from './markers.ts';
import { MessageEncoder } from './message-encoder.ts';
import { partitionMessages, partitionOf, partitionValues } from './partitioner.ts';
import { batchMessage, claimMessage, type Manifest, ProgressReader } from './progress-reader.ts';
import { type PartialBatch, recover, untilEnded, type Writer } from './recovery.ts';
import { loadSchemas, type SchemaIds, type Schemas } from './sink-schemas.ts';

export interface CheckedSink {
  readonly cluster: KnownCluster;
  readonly schemaIds: SchemaIds;
  readonly hasKeys?: boolean;
}

type Context = CheckedContext<KafkaSinkOptions, SinkSpec, CheckedSink>;

/** How old the number of partitions may be. */
const METADATA_MS = 5000;

export function transactionalId({ id }: { readonly id: string }): string {
  return `rainstorm-${id}`;
}

interface Opened extends Writer {
  readonly schemas: Schemas;
}

/** A transaction that holds a batch's messages, except those that the broker has rejected. */
interface Written {
  readonly to: number;
  readonly manifest: Manifest;
  readonly rejections: readonly Rejection[];
}

interface Encoded {
  readonly messages: readonly (Outgoing & { readonly partition?: number })[];
  readonly unreadable: readonly Rejection[];
}

const NO_MESSAGES: Encoded = { messages: [], unreadable: [] };

export class KafkaDestination implements Destination {
  delivered = 0;
  readonly #context: Context;
  readonly #opened: Opened;
  readonly #encoder: MessageEncoder;
  #topic: Topic;
  #describedAt: number;
  /** When the current transaction was begun. */
  #begunAt = 0;
  /** The open transaction, if the broker rejected a part of it. */
  #pending: Written | null = null;
  #partial: PartialBatch | null = null;

  static async open(context: Context, options: DestinationOptions): Promise<KafkaDestination> {
    const { epoch, acknowledged = 0 } = options;
    const schemas = await loadSchemas(context, context.checked.schemaIds);
    const cluster = await Cluster.connect(context, context.checked.cluster);
    try {
      const topic = await cluster.topic(parseUrl(context.url).topic);
      const name = context.options.progressTopic ?? DEFAULT_PROGRESS_TOPIC;
      const progress = await openProgressTopic(cluster, name, topic.replicas);
      const reader = new ProgressReader(cluster, progress, context.id);
      await reader.read();
      // Give up before starting a producer, which would fence the successor (1).
      if (reader.epoch > epoch) throw fenced(context, { epoch, newest: reader.epoch });
      // Starting the producer fences the previous one and ends its transaction (2).
      const producer = await Producer.start(cluster, transactionalId(context));
      const destination = new KafkaDestination(context, {
        cluster,
        producer,
        topic,
        progress,
        schemas,
      });
      // End the transactions that dropped markers have left open (3).
      const { delivered, partial } = await recover(destination.#opened, reader, acknowledged);
      // Everything that an earlier producer committed comes before this claim (4).
      await destination.#claim(epoch, reader);
      destination.delivered = delivered;
      destination.#partial = partial;
      return destination;
    } catch (error) {
      cluster.close();
      throw error;
    }
  }

  private constructor(context: Context, opened: Opened) {
    this.#context = context;
    this.#opened = opened;
    this.#encoder = new MessageEncoder(context, opened.schemas);
    this.#topic = opened.topic;
    this.#describedAt = context.clock.now();
  }

  async append(batch: DeliveryBatch): Promise<readonly Rejection[]> {
    assert(batch.from === this.delivered, 'an append begins where the previous one ended');
    const pending = this.#pending;
    this.#pending = null;
    if (pending === null) this.#begunAt = this.#context.clock.now();
    const written = pending ?? (await this.#timed(() => this.#write(batch)));
    // Without a transaction, `written` only lists the records that could not be encoded.
    const hasTransaction = 'manifest' in written;
    const rejected = hasTransaction ? written.rejections : written;
    const { apply, isMaintained } = this.#context.spec;
    const needsEveryChange = apply || isMaintained;
    if (rejected.length > 0 && needsEveryChange) {
      if (hasTransaction) await this.#timed(() => this.#opened.producer.end('abort'));
      throw changeRejected(this.#context, batch, rejected);
    }
    if (!hasTransaction) return written;
    const { to, manifest, rejections } = written;
    if (pending !== null) {
      const isRest =
        to === batch.to && manifest.records - rejections.length === batch.records.length;
      assert(isRest, 'a batch is repeated without its rejected records');
    } else if (rejections.length > 0) {
      // The caller stores the dead letters and appends the batch again, which then commits.
      this.#pending = written;
      return rejections;
    }
    const { id, clock } = this.#context;
    const progressSpans = await this.#timed(async () => {
      const spans = await this.#setProgress(
        batchMessage(id, to, manifest, Math.floor(clock.wall())),
      );
      await this.#opened.producer.end('commit');
      return spans;
    });
    // The batch counts as delivered only once all of its markers have arrived.
    const writer = { ...this.#opened, topic: this.#topic };
    await translating(this.#context, () =>
      untilEnded(writer, new Map(manifest.spans), progressSpans),
    );
    this.delivered = to;
    this.#partial = null;
    return [];
  }

  async close(): Promise<void> {
    this.#opened.cluster.close();
  }

  async #claim(epoch: number, reader: ProgressReader): Promise<void> {
    const { producer, progress } = this.#opened;
    const { id, clock } = this.#context;
    const recovered = reader.last;
    await producer.begin([{ name: progress.name, partitions: [0] }]);
    const progressSpans = await this.#setProgress(
      claimMessage(id, epoch, Math.floor(clock.wall())),
    );
    const [, claimEnd] = present(progressSpans.get(0), 'a written message has an offset');
    await reader.read(claimEnd);
    await producer.end(reader.epoch > epoch ? 'abort' : 'commit');
    if (reader.epoch > epoch) throw fenced(this.#context, { epoch, newest: reader.epoch });
    if (reader.last !== recovered)
      throw temporary(this.#context, `a broker's copy of ${progress.name} was out of date`);
    await untilEnded(this.#opened, new Map(), progressSpans);
  }

  /**
   * Runs `work`, and reports a slow failure as a timeout, which makes the engine split the batch.
   * This helps under a produce quota, where a large batch outlasts a request or the transaction. A
   * partial batch must not be split.
   */
  async #timed<T>(work: () => Promise<T>): Promise<T> {
    const context = this.#context;
    try {
      return await translating(context, work);
    } catch (error) {
      const failure = asRetryable(error);
      const isSlow = context.clock.now() - this.#begunAt >= REQUEST_TIMEOUT_MS;
      if (failure?.kind !== 'temporary' || !isSlow || this.#partial !== null) throw error;
      throw timedOut(context, failure.reason);
    }
  }

  /**
   * Begins a transaction with the records, unless some cannot be encoded. If the broker rejects
   * some, the transaction stays open for the next append: aborting it would show the others twice
   * to `read_uncommitted` consumers.
   */
  async #write(batch: DeliveryBatch): Promise<Written | readonly Rejection[]> {
    const { from, to, block } = batch;
    const { clock, options } = this.#context;
    const { cluster, producer, progress } = this.#opened;
    const now = Math.floor(clock.wall());
    // Plain results need no encoding: they become values as they are, without keys.
    const isPlain = block?.hasOnlyPuts === true && this.#encoder.isPlain(block);
    if (clock.now() - this.#describedAt > METADATA_MS) {
      this.#topic = await cluster.topic(this.#topic.name);
      this.#describedAt = clock.now();
    }
    const { partitions = this.#topic.partitions.length, kept = [] } = this.#partial ?? {};
    const { messages, unreadable } = isPlain
      ? NO_MESSAGES
      : await this.#encode(batch, now, partitions);
    if (unreadable.length > 0) return unreadable;
    const records = isPlain ? block.count : batch.records.length;
    const layout = { count: partitions, position: from };
    const shares: Map<number, Messages> = isPlain
      ? partitionValues(block, now, layout)
      : partitionMessages(messages, layout);
    // Leaving out rejected results moves messages without a key to other partitions.
    const isDividedAsBefore =
      records === this.#partial?.records || (!isPlain && messages.every(({ key }) => key !== null));
    this.#checkPartial(to, isDividedAsBefore);
    for (const partition of kept) shares.delete(partition);
    await producer.begin([
      { name: progress.name, partitions: [0] },
      { name: this.#topic.name, partitions: [...shares.keys()] },
    ]);
    const { rejections, spans } = await producer.send(
      this.#topic,
      shares,
      options.compression ?? 'none',
    );
    return { to, rejections, manifest: { from, records, partitions, kept, spans: [...spans] } };
  }

  /** A partial batch can be completed only if each message goes to the same partition as before. */
  #checkPartial(to: number, isDividedAsBefore: boolean): void {
    if (this.#partial === null || (this.#partial.to === to && isDividedAsBefore)) return;
    const problem = `Kafka dropped a commit marker, so only partitions ${this.#partial.kept.join(', ')} have the job's last batch, and the rest cannot be identified`;
    throw failed(
      this.#context,
      `${problem}; remove the job's results and start over with --restart`,
    );
  }

  /**
   * A deletion becomes a tombstone. A truncation becomes a tombstone for each key in the topic or
   * earlier in the batch.
   */
  async #encode(
    { records, block }: DeliveryBatch,
    now: number,
    partitions: number,
  ): Promise<Encoded> {
    const messages: Encoded['messages'][number][] = [];
    const unreadable: Rejection[] = [];
    const truncates =
      block?.hasOnlyPuts === false && records.some((_, i) => block.operationAt(i) === 'truncate');
    const live = truncates ? await LiveKeys.of(this.#opened.cluster, this.#topic) : null;
    const valueAt = block && (await this.#encoder.valuesOf(block, this.#context.kernels));
    records.forEach((record, index) => {
      const operation = block?.operationAt(index) ?? 'put';
      if (operation === 'truncate') {
        for (const { partition, key } of present(live, 'the topic was read').take())
          messages.push({ key, value: null, headers: [], time: now, index, partition });
        return;
      }
      try {
        const { key, value, headers, time } =
          operation === 'put'
            ? this.#encoder.encode(record, now, block?.typesAt(index), valueAt?.(index))
            : this.#encoder.tombstone(record, now);
        messages.push({ key, value, headers, time, index });
        if (key !== null) live?.apply(partitionOf(key, partitions), { key, value });
      } catch (error) {
        if (!(error instanceof BadData)) throw error;
        unreadable.push({ index, reason: error.message });
      }
    });
    return { messages, unreadable };
  }

  async #setProgress(message: Outgoing): Promise<Spans> {
    const { producer, progress } = this.#opened;
    const { rejections, spans } = await producer.send(progress, new Map([[0, [message]]]), 'none');
    if (rejections.length === 0) return spans;
    const problem = `cannot write to ${progress.name}: ${rejections[0].reason}`;
    throw failed(this.#context, `${problem}; check that topic's settings and this machine's clock`);
  }
}
