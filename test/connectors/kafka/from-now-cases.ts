/** `update --from-now` over a topic whose old messages are gone. */
import { seededRandom } from '../../../src/core/index.ts';
import { rainstormCommand } from '../../helpers/processes.ts';
import { runEditedPipeline } from './edited-pipeline.ts';
import { kafkaTest } from './shared-broker.ts';

kafkaTest('a query is edited and killed after its input has been deleted', async (t, kafka) => {
  const { client, place, url } = kafka;
  const results = await runEditedPipeline({
    ...{ client, url, command: rainstormCommand(), dir: place.dir },
    ...{ edits: 2, random: seededRandom(1) },
    async beforeEdit(topic, offset) {
      for (const partition of [0, 1]) await client.call('truncate', topic, partition, offset);
    },
  });
  t.true(results > 540);
});
