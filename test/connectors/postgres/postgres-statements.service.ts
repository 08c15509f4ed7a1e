/** What a small commit costs the server, and that a sink still notices each change of its tables. */
import test, { type ExecutionContext } from 'ava';
import { postgresSink } from '../../../src/connectors/postgres/sink/postgres-sink.ts';
import { present } from '../../../src/core/index.ts';
import { testUnless } from '../../helpers/skip.ts';
import { contextFor } from '../context.ts';
import { parseLog } from '../result-blocks.ts';
import { Relay } from './relay.ts';
import { PASSWORD, PostgresServer, postgresMissing } from './server.ts';

const server = new PostgresServer();

test.before(() => (postgresMissing === null ? server.start() : undefined));
test.after.always(() => server.remove());

/** The first bytes of the messages Query, Parse and Sync. The client waits for an answer after a Query or a Sync. */
const [QUERY, PARSE, SYNC] = [0x51, 0x50, 0x53];

/** Opens the tables of changing queries as one group. Its `commit` returns the SQL of each round trip. */
async function openGroup(t: ExecutionContext, tables: readonly string[]) {
  const relay = await Relay.start(t, server.port);
  const sinks = [];
  for (const table of tables) {
    const url = `postgres://test@127.0.0.1:${relay.port}/postgres/${table}`;
    const settings = { url, env: { PGPASSWORD: PASSWORD }, options: { sslmode: 'disable' } };
    const context = contextFor(t, settings, {
      ...({ file: url, format: 'value', columns: [], keep: 'last', again: 'fail' } as const),
      ...{ keyBy: ['id'], ofQuery: true, isMaintained: true },
    });
    const writer = { epoch: 1, remembered: null, remember: async () => undefined };
    sinks.push({ context: { ...context, checked: await postgresSink.check(context) }, writer });
  }
  const group = await present(postgresSink.group, 'it has groups').open(sinks);
  const offsets = tables.map(() => 0);
  return async function commit(...rows: (object | null)[]): Promise<string[]> {
    const sent: Buffer[] = [];
    relay.rewrite = (chunk) => {
      sent.push(chunk);
      return chunk;
    };
    const batches = tables.map((_, i) => {
      if (!rows[i]) return null;
      const block = parseLog(`\t${JSON.stringify(rows[i])}\n`, 'keyed');
      return { from: offsets[i], to: offsets[i] + 1, block, records: block.records() };
    });
    await group.append(batches);
    for (const [i, batch] of batches.entries()) offsets[i] = batch?.to ?? offsets[i];
    return requestsIn(Buffer.concat(sent));
  };
}

function requestsIn(bytes: Buffer): string[] {
  const requests: string[] = [];
  const parsed: string[] = [];
  const textAt = (start: number) => bytes.toString('utf8', start, bytes.indexOf(0, start));
  for (let at = 0; at < bytes.length; at += 1 + bytes.readInt32BE(at + 1)) {
    if (bytes[at] === QUERY) requests.push(textAt(at + 5));
    if (bytes[at] === PARSE) parsed.push(textAt(bytes.indexOf(0, at + 5) + 1));
    if (bytes[at] === SYNC) requests.push(parsed.splice(0).join(';'));
  }
  return requests;
}

function costOf(requests: readonly string[]) {
  const statements = requests.flatMap((sql) => sql.split(';'));
  return { roundTrips: requests.length, statements: statements.length };
}

testUnless(
  postgresMissing,
  'a small commit takes one statement for each changed table',
  async (t) => {
    const tables = [...'abcdefgh'].map((letter) => `counted_${letter}`);
    const commit = await openGroup(t, tables);
    const commitAll = (n: number) => commit(...tables.map(() => ({ id: 1, n })));
    await commitAll(1); // creates the tables
    await commitAll(2); // reads their definitions
    t.deepEqual(costOf(await commitAll(3)), { roundTrips: 4 + 8, statements: 11 + 8 });
    t.deepEqual(costOf(await commit({ id: 1, n: 4 })), { roundTrips: 4 + 1, statements: 11 + 1 });
    t.deepEqual(await server.sql('SELECT a.n, h.n FROM counted_a a, counted_h h'), ['4|3']);
  },
);

testUnless(
  postgresMissing,
  'a sink notices each change of a table between two commits',
  async (t) => {
    await server.sql(`CREATE DOMAIN label AS text;
    CREATE TABLE altered (id int PRIMARY KEY, n int, note label); CREATE TABLE other (id int PRIMARY KEY)`);
    const commit = await openGroup(t, ['altered']);
    const readsDefinition = async () =>
      (await commit({ id: 1, n: 1 })).some((sql) => sql.includes('format_type'));
    await commit({ id: 1, n: 1 });
    for (const change of [
      'ALTER TABLE altered ALTER n TYPE bigint',
      'ALTER TABLE altered ALTER n SET DEFAULT 1',
      "COMMENT ON COLUMN altered.n IS 'a number'",
      "ALTER DOMAIN label SET DEFAULT 'none'",
      'ALTER TABLE altered ADD UNIQUE (n)',
      'ALTER TABLE other ADD FOREIGN KEY (id) REFERENCES altered',
      'ALTER TABLE other DROP CONSTRAINT other_id_fkey',
      'CREATE TABLE heir () INHERITS (altered)',
      'TRUNCATE altered',
      'ALTER TABLE heir SET UNLOGGED',
    ]) {
      t.false(await readsDefinition(), `before ${change}`);
      await server.sql(change);
      t.true(await readsDefinition(), change);
    }
    await server.sql('DROP TABLE altered CASCADE');
    await t.throwsAsync(readsDefinition(), { message: /the table has been dropped or renamed/ });
  },
);
