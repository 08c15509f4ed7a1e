/**
 * The compacted topic in which sinks keep their progress, in the same transactions as their results. Only its
 * partition 0 is used; `../sink/progress-reader.ts` describes the messages.
 *
 * Consumer offsets cannot hold the progress, because brokers expire them.
 */
import { sleep } from '../../../core/index.ts';
import { failed, temporary } from '../../external/errors.ts';
import type { Cluster, Topic } from './cluster.ts';
import { hasCode, withErrors } from './failures.ts';
import { kafka } from './load-kafka.ts';

export const DEFAULT_PROGRESS_TOPIC = 'rainstorm-progress';
/** The newest segment is never compacted, and each opening reads all of it. This is Confluent Cloud's minimum. */
const SEGMENT_BYTES = 50 * 1024 * 1024;
const CREATE_MS = 5000;
const CREATE_POLL_MS = 50;
/** The usual number in production. A broker's own default is often 1. */
const REPLICAS = 3;
const TOPIC_RESOURCE = 2;
const BROKER_DEFAULT = -1;
/** How a managed service refuses a setting. */
const REFUSALS = ['POLICY_VIOLATION', 'INVALID_CONFIG', 'INVALID_REQUEST'];

/** For submission: the topic is compacted, or can be created. */
export async function checkProgressTopic(
  cluster: Cluster,
  name: string,
  replicas: number,
): Promise<void> {
  if ((await cluster.findTopic(name)) === null) return create(cluster, name, replicas, true);
  const policy = await cleanupPolicy(cluster, name);
  if (policy === 'compact') return;
  const problem = `the topic ${name} has cleanup.policy=${policy}, so it would lose the job's progress`;
  throw failed(cluster.context, `${problem}; set cleanup.policy=compact on it`);
}

export async function cleanupPolicy(cluster: Cluster, name: string): Promise<string | undefined> {
  const controller = await cluster.controller();
  const { results } = await controller.request(
    'describeConfigs',
    [{ resourceType: TOPIC_RESOURCE, resourceName: name, configurationKeys: ['cleanup.policy'] }],
    false,
    false,
  );
  return results[0].configs.find((config) => config.name === 'cleanup.policy')?.value ?? undefined;
}

/** Creates the topic if it is missing, with at least as many `replicas` as the results have. */
export async function openProgressTopic(
  cluster: Cluster,
  name: string,
  replicas: number,
): Promise<Topic> {
  const found = await cluster.findTopic(name);
  if (found !== null) return found;
  await create(cluster, name, replicas, false);
  const { clock, signal } = cluster.context;
  for (let waited = 0; waited < CREATE_MS; waited += CREATE_POLL_MS) {
    await sleep(clock, CREATE_POLL_MS, signal);
    const topic = await cluster.findTopic(name);
    if (topic !== null) return topic;
  }
  return cluster.topic(name);
}

/** Only compaction is essential. If the service refuses the other settings, it gets to choose them. */
async function create(
  cluster: Cluster,
  name: string,
  replicas: number,
  isDryRun: boolean,
): Promise<void> {
  const compact = { name: 'cleanup.policy', value: 'compact' };
  const segment = { name: 'segment.bytes', value: String(SEGMENT_BYTES) };
  const replicationFactor = Math.max(replicas, Math.min(REPLICAS, cluster.known.brokers.length));
  const controller = await cluster.controller();
  let reason = '';
  for (const settings of [
    { replicationFactor, configs: [compact, segment] },
    { replicationFactor, configs: [compact] },
    { replicationFactor: BROKER_DEFAULT, configs: [compact] },
  ]) {
    const topic = { name, numPartitions: 1, assignments: [], ...settings };
    const request = controller.request('createTopics', [topic], CREATE_MS, isDryRun);
    const [{ errorCode, errorMessage }] = (await withErrors(request)).topics;
    if (errorCode === 0) return;
    const error = new (kafka().ProtocolError)(errorCode, errorMessage);
    if (hasCode(error, 'TOPIC_ALREADY_EXISTS')) return;
    if (error.canRetry) throw error;
    reason = errorMessage ?? error.message;
    if (hasCode(error, 'INVALID_REPLICATION_FACTOR'))
      throw temporary(cluster.context, `cannot create the topic ${name}: ${reason}`);
    if (!REFUSALS.includes(error.apiId)) break;
  }
  const problem = `cannot create the topic ${name} for the job's progress (${reason})`;
  throw failed(
    cluster.context,
    `${problem}; create it with one partition and cleanup.policy=compact, or set transactions=false to write each result at least once`,
  );
}
