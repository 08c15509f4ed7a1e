/** Declares the tests that compare the accepted operators, functions and casts with a real PostgreSQL. */
import test from 'ava';
import { SCALARS_BY_TOPIC } from '../../../../src/views/translation/signatures/accepted.ts';
import { serialTest } from '../followed-run.ts';
import { PostgresServer, postgresMissing } from '../server.ts';
import { stopRunner } from './comparer.ts';
import { LOCALES, trySignatures } from './databases.ts';
import { CASES, type Case } from './signature-cases.ts';

/** Each has a file `signatures-GROUP.service.ts`, so that groups run side by side. */
type Group = 'numbers' | 'text' | 'sets' | 'other';

const GROUP_BY_TOPIC: Readonly<Record<string, Group>> = {
  Numbers: 'numbers',
  Text: 'text',
  Patterns: 'text',
  Formatting: 'text',
  jsonb: 'text',
  'Sets of rows': 'sets',
  Aggregates: 'sets',
  'Window functions': 'sets',
};
const TOPIC_BY_KIND = {
  scalar: 'Sets of rows',
  aggregate: 'Aggregates',
  window: 'Window functions',
};

function topicOf({ signature, kind }: Case): string {
  const topics = Object.keys(SCALARS_BY_TOPIC);
  return topics.find((topic) => signature in SCALARS_BY_TOPIC[topic]) ?? TOPIC_BY_KIND[kind];
}

export function testSignatures(group: Group): void {
  const server = new PostgresServer();
  test.before(() => (postgresMissing === null ? server.start() : undefined));
  test.after.always(() => server.remove());
  test.after.always(stopRunner);

  for (const [topic, cases] of Map.groupBy(CASES, topicOf)) {
    if ((GROUP_BY_TOPIC[topic] ?? 'other') !== group) continue;
    serialTest(`${topic}: the signatures have PostgreSQL's values and errors`, async (t) => {
      t.deepEqual(await trySignatures(server.port, LOCALES.c, cases), []);
    });
  }
}
