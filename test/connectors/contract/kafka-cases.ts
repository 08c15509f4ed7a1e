/** How each failure of the contract is provoked in Kafka, by a proxy for the broker of `kafka.service.ts`. */
import { same } from '../../e2e/helpers/place.ts';
import { type Handler, startProxy } from '../kafka/proxy.ts';
import { type Kafka, kafkaTest } from '../kafka/shared-broker.ts';
import { RETRY_LIMIT, type Subject, testsOf } from './rules.ts';
import { fileTo, HUGE_CHARS, idOf, lineOf, type Tools, toFile } from './tools.ts';

const [PRODUCE, FETCH, METADATA, FIND_COORDINATOR] = [0, 1, 3, 10];
const REQUEST_TIMED_OUT = 7;
const CLUSTER_ID = 'RainStormTestCluster0A';
const QUOTA = 'service-cases.ts tests it with a real quota';

type KafkaTools = Tools & Kafka;

let topics = 0;

function replaced(bytes: Buffer, old: Buffer, replacement: Buffer): Buffer {
  for (let at = bytes.indexOf(old); at >= 0; at = bytes.indexOf(old, at + 1))
    replacement.copy(bytes, at);
  return bytes;
}

function addressOf(port: number): Buffer {
  return Buffer.concat([Buffer.from('127.0.0.1'), Buffer.from([0, 0, port >> 8, port & 0xff])]);
}

/** A new topic behind a proxy that advertises itself. `meddle` replaces what the proxy does. */
async function newTopic({ t, broker, client }: KafkaTools, config: object = {}) {
  const topic = `contract-${++topics}`;
  await client.create(topic, 1, config);
  const pass: Handler = (_, forward) => forward();
  let handle = pass;
  const proxy = await startProxy(broker.port, async (request, forward) => {
    const response = await handle(request, forward);
    if (request.key !== METADATA && request.key !== FIND_COORDINATOR) return response;
    return replaced(response, addressOf(broker.port), addressOf(proxy.port));
  });
  t.teardown(() => proxy.close());
  const meddle = (handler: Handler) => ({
    begin: () => {
      handle = handler;
    },
    end: () => {
      handle = pass;
    },
  });
  return { topic, meddle, url: `kafka://127.0.0.1:${proxy.port}/${topic}` };
}

async function sink(tools: KafkaTools, config?: object, options: object = {}) {
  const { topic, url, meddle } = await newTopic(tools, config);
  const read = async () => (await tools.client.values(topic)).map((value) => idOf(String(value)));
  return {
    ...fileTo(tools.place, { url, ...options }),
    read,
    topic,
    meddle,
    entry: { url, ...options },
  };
}

async function source(tools: KafkaTools, bad = (id: number) => `not JSON ${id}`) {
  const limit = 2 * HUGE_CHARS;
  const { topic, url, meddle } = await newTopic(tools, { 'max.message.bytes': String(limit) });
  const add = (ids: readonly number[]) =>
    tools.client.produce(
      topic,
      ids.map((id) => ({ value: id < 0 ? bad(id) : lineOf(id) })),
      { 'message.max.bytes': limit, 'compression.type': 'zstd' },
    );
  return { ...toFile(tools.place, { url, follow: true, format: 'json' }), add, meddle };
}

/** @param key the request with which the job makes progress */
function troubleRules(open: typeof sink | typeof source, key: number) {
  const drop = (): never => {
    throw new Error('the proxy closes the connection');
  };
  const meddled = async (tools: KafkaTools, handler: Handler) => {
    const job = await open(tools);
    return { ...job, ...job.meddle(handler) };
  };
  return {
    async down(tools) {
      let tries = 0;
      const job = await meddled(tools, () => {
        tries += 1;
        return drop();
      });
      return { ...job, tries: () => tries, cause: /closed the connection/ };
    },
    temporary: async (tools) => ({
      ...(await meddled(tools, (request, forward) => (request.key === key ? drop() : forward()))),
      cause: /closed the connection/,
    }),
    permanent: async (tools) => ({
      ...(await meddled(tools, async (request, forward) => {
        if (request.key === key) drop();
        return replaced(await forward(), Buffer.from(CLUSTER_ID), Buffer.from('Other'));
      })),
      cause: /another cluster/,
    }),
    throttled: QUOTA,
  } satisfies Partial<Subject<KafkaTools>>;
}

const kafkaSink: Subject<KafkaTools> = {
  ...troubleRules(sink, PRODUCE),
  /** More than one entry of the delivery log holds, and the broker rejects them inside the transaction. */
  async badRecords(tools) {
    const job = await sink(tools, { 'cleanup.policy': 'compact' }, { envelope: true });
    const envelope = (id: number) =>
      JSON.stringify({ key: id < 0 ? null : String(id), value: { id } });
    const add = (ids: readonly number[]) =>
      tools.place.write('in.jsonl', `${ids.map(envelope).join('\n')}\n`);
    const words = tools.place.job({ sources: ['in.jsonl'], stages: [same], sink: job.entry });
    return { ...job, words, add, count: 2500, cause: /without key/ };
  },
  hugeRecord: 'a result is never longer than a record',
  async slow(tools) {
    const job = await sink(tools);
    const timeOut: Handler = async ({ key, body }, forward) => {
      const response = await forward();
      if (key !== PRODUCE || body.toString('latin1').split('"id"').length <= 11) return response;
      // In version 9, the number of partitions and a partition's index lie between the topic and the error code.
      response.writeInt16BE(REQUEST_TIMED_OUT, response.indexOf(job.topic) + job.topic.length + 5);
      return response;
    };
    job.meddle(timeOut).begin();
    return job;
  },
};

const kafkaSource: Subject<KafkaTools> = {
  ...troubleRules(source, FETCH),
  badRecords: async (tools) => ({ ...(await source(tools)), count: 2500, cause: /JSON/ }),
  hugeRecord: (tools) =>
    source(tools, (id) => JSON.stringify({ id, note: 'x'.repeat(HUGE_CHARS) })),
  slow: 'a source sends no batches',
};

for (const [title, body] of [
  ...testsOf('kafka sink', kafkaSink),
  ...testsOf('kafka source', kafkaSource),
]) {
  kafkaTest(title, async (t, kafka) => {
    // The tests of this process take turns.
    process.env.RAINSTORM_RETRY_LIMIT = RETRY_LIMIT;
    try {
      await body(t, { t, ...kafka });
    } finally {
      delete process.env.RAINSTORM_RETRY_LIMIT;
    }
  });
}
