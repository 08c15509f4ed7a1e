/** Every accepted operator, function and cast against a real PostgreSQL. */
import test from 'ava';
import { SCALARS_BY_TOPIC } from '../../../../src/connectors/postgres/views/signatures/accepted.ts';
import { serialTest } from '../followed-run.ts';
import { PostgresServer, postgresMissing } from '../server.ts';
import { stopRunner } from './comparer.ts';
import { LOCALES, trySignatures } from './databases.ts';
import { CASES, type Case } from './signature-cases.ts';

const OTHER_TOPICS = {
  scalar: 'Sets of rows',
  aggregate: 'Aggregates',
  window: 'Window functions',
};
const server = new PostgresServer();

test.before(() => (postgresMissing === null ? server.start() : undefined));
test.after.always(() => server.remove());
test.after.always(stopRunner);

function topicOf({ signature, kind }: Case): string {
  const topics = Object.keys(SCALARS_BY_TOPIC);
  return topics.find((topic) => signature in SCALARS_BY_TOPIC[topic]) ?? OTHER_TOPICS[kind];
}

for (const [topic, cases] of Map.groupBy(CASES, topicOf)) {
  serialTest(`${topic}: each signature has PostgreSQL's values and errors`, async (t) => {
    t.deepEqual(await trySignatures(server.port, LOCALES.c, cases), []);
  });
}
