/** Every connector follows the failure policy (`rules.ts`). Kafka's turn is in `kafka.service.ts`, which has the broker. */
import test from 'ava';
import { connectors } from '../../../src/connectors/registry.ts';
import { Place } from '../../e2e/helpers/place.ts';
import { testUnless } from '../../helpers/skip.ts';
import { PostgresServer, postgresMissing } from '../postgres/server.ts';
import {
  postgresSink,
  postgresSource,
  sqliteSink,
  sqliteSource,
  startPostgres,
} from './databases.ts';
import { folderSink } from './folders.ts';
import { pythonSink, pythonSource } from './functions.ts';
import { RETRY_LIMIT, testsOf } from './rules.ts';
import { objectTable, s3Sink, s3Source, webhookSink } from './web.ts';

process.env.RAINSTORM_RETRY_LIMIT = RETRY_LIMIT;
process.env.AWS_EC2_METADATA_DISABLED = 'true';

const postgres = new PostgresServer();

test.before(() => (postgresMissing === null ? startPostgres(postgres) : undefined));
test.after.always(() => postgres.remove());

const subjects = {
  'folder sink': folderSink,
  'http sink': webhookSink,
  'objects source': objectTable,
  'postgres sink': postgresSink(postgres),
  'postgres source': postgresSource(postgres),
  'python sink': pythonSink,
  'python source': pythonSource,
  's3 sink': s3Sink,
  's3 source': s3Source,
  'sqlite sink': sqliteSink,
  'sqlite source': sqliteSource,
};

/** Most of a test is waiting, but too many submissions at once would exceed their time limit. */
const lanes: Promise<unknown>[] = Array.from({ length: 3 }, () => Promise.resolve());

function inTurn(work: () => Promise<void>): Promise<void> {
  const done = Promise.resolve(lanes.shift()).then(work);
  lanes.push(Promise.allSettled([done]));
  return done;
}

for (const [name, subject] of Object.entries(subjects)) {
  const missing = name.startsWith('postgres') ? postgresMissing : null;
  for (const [title, body] of testsOf(name, subject)) {
    testUnless(missing, `${title}`, (t) => inTurn(() => body(t, { t, place: new Place(t) })));
  }
}

test('every source and sink takes part in the failure contract', (t) => {
  const sides = connectors.flatMap((connector) =>
    (['sink', 'source'] as const)
      .filter((side) => side in connector)
      .map((side) => `${connector.kind} ${side}`),
  );
  // A download ends with the submission, a listener is the server, and local files have none.
  const elsewhere = ['files source', 'http source', 'kafka sink', 'kafka source'];
  t.deepEqual(sides.sort(), [...Object.keys(subjects), ...elsewhere].sort());
});
