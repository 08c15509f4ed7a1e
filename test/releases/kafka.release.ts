/** The executable with a real Kafka broker: the programs of the last release, and each codec. */
import test from 'ava';
import { Installation } from '../package/installation.ts';
import { writeCopyJob } from '../package/jobs.ts';
import { replayGroup } from './replay-group.ts';

const services = replayGroup('kafka');

// Only the bundled library runs its checksums and codecs as WebAssembly.
test.serial('the executable copies a Kafka topic with each codec', async (t) => {
  const installation = new Installation();
  t.teardown(() => installation.remove());
  const dir = installation.folder('codecs');
  const { url, client } = await services.kafka();
  for (const compression of ['gzip', 'snappy', 'lz4', 'zstd']) {
    const [from, to] = [`${compression}-in`, `${compression}-out`];
    for (const topic of [from, to]) await client.create(topic, 1);
    const values = Array.from({ length: 200 }, (_, index) => `message ${index} in ${compression}`);
    const messages = values.map((value) => ({ value }));
    await client.produce(from, messages, { 'compression.type': compression });
    const source = { url: `${url}/${from}` };
    const sink = { url: `${url}/${to}`, compression };
    await installation.run(t, dir, ['run', writeCopyJob(dir, compression, { source, sink })]);
    t.deepEqual(await client.finalValues(to), values, compression);
  }
});
