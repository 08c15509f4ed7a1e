/** Apache Kafka as a source and as a transactional sink: `kafka://HOST[:PORT][,HOST]/TOPIC`. */
import type { SinkSpec } from '../../job/index.ts';
import type { CheckContext, Connector, SinkConnector, SourceConnector } from '../connector.ts';
import { type BatchLimits, DEFAULT_BATCH } from '../destination.ts';
import { invalid } from '../external/errors.ts';
import { type Cluster, type KnownCluster, withCluster } from './client/cluster.ts';
import { translating } from './client/failures.ts';
import { checkRead } from './client/fetch.ts';
import { kafka } from './client/load-kafka.ts';
import { EARLIEST, LATEST, listOffsets } from './client/offsets.ts';
import {
  checkOptions,
  formatsOf,
  type KafkaSinkOptions,
  type KafkaSourceOptions,
  parseUrl,
  sinkOptions,
  sourceOptions,
} from './client/options.ts';
import { Producer } from './client/producer.ts';
import { checkProgressTopic, DEFAULT_PROGRESS_TOPIC } from './client/progress-topic.ts';
import { SchemaRegistry } from './client/schema-registry.ts';
import { isPattern } from './client/topic-pattern.ts';
import { type CheckedSink, KafkaDestination, transactionalId } from './sink/kafka-destination.ts';
import { warningWithoutRead } from './sink/markers.ts';
import { checkSchemas, preloadSchemaLibraries, warningOfPlainKeys } from './sink/sink-schemas.ts';
import { compareTopic, topicFingerprint } from './sink/topic-contents.ts';
import { firstMessages } from './source/first-messages.ts';
import { KafkaSource } from './source/kafka-source.ts';
import { lostMessages } from './source/lost-messages.ts';
import { MessageDecoder } from './source/message-decoder.ts';
import { type CheckedSource, checkSource, parseStart } from './source/start-offsets.ts';

/** Each transaction costs several requests and markers. Kafka Streams also commits every 100 ms. */
const BATCH: BatchLimits = { ...DEFAULT_BATCH, boundedWaitMs: 100 };

/** The messages that show which of those in a Protobuf schema a topic has. */
const DESCRIBED_BYTES = 256 * 1024;

export const kafkaSource: SourceConnector<KafkaSourceOptions, CheckedSource> = {
  options: sourceOptions,
  editableOptions: ['tls', 'sasl', 'onGap', 'group'],
  target: topicTarget,
  guarantee(endpoint) {
    checkOptions(endpoint);
    if (parseStart(endpoint).kind === 'latest' && !endpoint.spec.follow) {
      throw invalid(
        endpoint,
        'start: latest reads nothing unless the topic is followed; add --follow',
      );
    }
    return 'exactly-once';
  },
  check: (context) =>
    translating(context, async () => {
      if (context.options.registry !== undefined) await new SchemaRegistry(context).check();
      return withCluster(context, null, (cluster) => checkSource(context, cluster));
    }),
  declare: (context) => new MessageDecoder(context).declared(),
  describe: (context) =>
    translating(context, () =>
      new MessageDecoder(context).described((decoder) =>
        withCluster(context, context.checked.cluster, (cluster) =>
          firstMessages(context, cluster, DESCRIBED_BYTES, decoder),
        ),
      ),
    ),
  hasPresentEnd: true,
  lost: (context, history) =>
    translating(context, () =>
      withCluster(context, context.checked.cluster, (cluster) =>
        lostMessages(context, cluster, history),
      ),
    ),
  isPartitioned: (checked) => 'topics' in checked || checked.starts.length > 1,
  peek: (context, bytes) =>
    translating(context, () =>
      withCluster(context, context.checked.cluster, (cluster) =>
        firstMessages(context, cluster, bytes),
      ),
    ),
  open: (context, task) => translating(context, () => KafkaSource.open(context, task)),
};

export const kafkaSink: SinkConnector<KafkaSinkOptions, CheckedSink> = {
  options: sinkOptions,
  editableOptions: ['compression', 'tls', 'sasl'],
  target: topicTarget,
  batch: () => BATCH,
  hasRows: ({ hasKeys }) => hasKeys === true,
  contents: {
    fingerprint: (context) =>
      translating(context, () => withCluster(context, context.checked.cluster, topicFingerprint)),
    compare: (context, saved) =>
      translating(context, () =>
        withCluster(context, context.checked.cluster, (cluster) =>
          compareTopic(context, cluster, saved),
        ),
      ),
  },
  guarantee(endpoint) {
    checkOptions(endpoint);
    const { url, options, spec } = endpoint;
    if (isPattern(parseUrl(url).topic)) {
      throw invalid(endpoint, 'a sink writes to one topic; name it without a pattern');
    }
    if (parseUrl(url).topic === (options.progressTopic ?? DEFAULT_PROGRESS_TOPIC)) {
      throw invalid(
        endpoint,
        'this topic holds the progress of jobs; write results to another one',
      );
    }
    if (spec.apply && options.envelope) {
      throw invalid(endpoint, 'a mirror writes each row as a message; remove the option envelope');
    }
    if (spec.header !== undefined) {
      throw invalid(
        endpoint,
        'messages cannot share a CSV header; write JSON, or return each row as text',
      );
    }
    if (spec.keyBy.length > 0 && formatsOf(options, 'text').key !== 'text') {
      throw invalid(
        endpoint,
        'keyBy makes text keys; for another keyFormat, write envelopes with a key',
      );
    }
    return 'exactly-once for read_committed consumers';
  },
  check: (context) =>
    translating(context, () => {
      preloadSchemaLibraries(context.options);
      return withCluster(context, null, (cluster) => checkSink(context, cluster));
    }),
  open: (context, writer) => translating(context, () => KafkaDestination.open(context, writer)),
};

export const kafkaConnector: Connector = {
  kind: 'kafka',
  schemes: ['kafka'],
  preload: kafka,
  source: kafkaSource,
  sink: kafkaSink,
};

function topicTarget(endpoint: { url: string; checked: { cluster: KnownCluster } }): string {
  const { brokers, topic } = parseUrl(endpoint.url);
  return JSON.stringify([endpoint.checked.cluster.id ?? brokers, topic]);
}

async function checkSink(
  context: CheckContext<KafkaSinkOptions, SinkSpec>,
  cluster: Cluster,
): Promise<CheckedSink> {
  const topic = await cluster.checkedTopic();
  await checkProgressTopic(
    cluster,
    context.options.progressTopic ?? DEFAULT_PROGRESS_TOPIC,
    topic.replicas,
  );
  const schemaIds = await checkSchemas(context, topic.name);
  // Only a transaction shows whether the job may write. Its own id must not fence a running attempt.
  const producer = await Producer.start(cluster, `${transactionalId(context)}-check`);
  await producer.checkAccess(topic);
  const warnings = [
    await warningWithoutRead(cluster, topic),
    await warningOfPlainKeys(context, topic.name),
  ];
  for (const warning of warnings) if (warning !== null) context.note(`warning: ${warning}`);
  const checked = { cluster: cluster.known, schemaIds };
  if (!(context.spec.apply || context.spec.isMaintained)) return checked;
  // A truncation reads the topic. Reading all of it here could take too long, so any message counts as a key.
  const starts = await listOffsets(cluster, topic, EARLIEST);
  const ends = await listOffsets(cluster, topic, LATEST, 'uncommitted');
  await checkRead(cluster, topic, starts[0]);
  return { ...checked, hasKeys: ends.some((end, partition) => end > starts[partition]) };
}
