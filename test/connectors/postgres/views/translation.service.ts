/** Translated views against a real PostgreSQL. `signature-tests.ts` compares each function and operator. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { ViewRefusal } from '../../../../src/views/translation/refusal.ts';
import { testUnless } from '../../../helpers/skip.ts';
import { PostgresServer, postgresMissing } from '../server.ts';
import { acceptedTable } from './accepted-table.ts';
import { stopRunner } from './comparer.ts';
import { inDatabase, LOCALES, trySignatures } from './databases.ts';
import { tryScript } from './script-trial.ts';
import { CASES } from './signature-cases.ts';

const server = new PostgresServer();
const SERIAL = { isSerial: true };

test.before(() => (postgresMissing === null ? server.start() : undefined));
test.after.always(() => server.remove());
test.after.always(stopRunner);

test('the manual lists the accepted functions', (t) => {
  const page = readFileSync(
    join(import.meta.dirname, '../../../../src/manual/postgres-views.md'),
    'utf8',
  );
  t.true(page.includes(acceptedTable()), 'paste the output of accepted-table.ts');
});

testUnless(
  postgresMissing,
  "a constant interval that leads out of PostgreSQL's range of times fails",
  async (t) => {
    const shifts = [
      ['-', '7000 years'],
      ['+', '-2600000 days'],
      ['-', '62000000 hours'],
      // Only the intermediate result is out of range.
      ['-', '7000 years -300000 days'],
    ];
    const cases = shifts.map(([operator, interval]) => ({
      signature: `${operator}(timestamptz,interval)`,
      kind: 'scalar' as const,
      expression: `a1 ${operator} interval '${interval}'`,
      columns: ['timestamptz'],
    }));
    t.deepEqual(await trySignatures(server.port, LOCALES.c, cases), []);
  },
  SERIAL,
);

testUnless(
  postgresMissing,
  'a refusal names each problem and its place',
  async (t) => {
    const refusal = await inDatabase(server.port, LOCALES.icu, async (comparer) => {
      await comparer.query(`
      CREATE TABLE people (id int PRIMARY KEY, name text);
      CREATE FUNCTION doubled(n int) RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN 2 * n; END';
      CREATE VIEW drawn AS SELECT * FROM people WHERE random() < 0.5;
      CREATE VIEW report AS SELECT doubled(id), min(name) AS first, now() AS at FROM drawn GROUP BY id`);
      return t.throwsAsync(comparer.translate('report'), { instanceOf: ViewRefusal });
    });
    t.deepEqual(refusal.message.split('\n  ').slice(1), [
      'in WHERE of view public.drawn: the function random()',
      'in column doubled of view public.report: the function public.doubled(int4), which is written in plpgsql',
      'in column first of view public.report: the order of text in the collation en-US; add COLLATE "C"',
      "in column at of view public.report: the current time, other than in a comparison such as ts > now() - interval '1 day'",
    ]);
  },
  SERIAL,
);

testUnless(
  postgresMissing,
  'a view of both a partition and its partitioned table is refused',
  async (t) => {
    const refusal = await inDatabase(server.port, LOCALES.c, async (comparer) => {
      await comparer.query(`
      CREATE TABLE sales (id int PRIMARY KEY) PARTITION BY RANGE (id);
      CREATE TABLE early PARTITION OF sales FOR VALUES FROM (0) TO (100);
      CREATE VIEW later AS SELECT id FROM sales EXCEPT SELECT id FROM early`);
      return t.throwsAsync(comparer.translate('later'), { instanceOf: ViewRefusal });
    });
    t.regex(refusal.message, /the partition public\.early beside its partitioned table/);
  },
  SERIAL,
);

testUnless(
  postgresMissing,
  'a view that could not run is refused by name, and not by an error about generated SQL',
  async (t) => {
    const counting = 'WITH RECURSIVE r (n) AS (SELECT id FROM events UNION ALL SELECT n + 1 FROM r';
    const script = `CREATE TABLE events (id int PRIMARY KEY, at timestamptz, tags text[]);
      CREATE TABLE bare ();
      ${counting}) SELECT n FROM r LIMIT 3;
      ${counting} WHERE n < 3) SELECT n FROM r, events WHERE at < now();
      SELECT 1 AS one FROM events WHERE now() > ANY (SELECT at FROM events);
      SELECT CASE WHEN id < 0 THEN 7 / 0 END FROM events;
      SELECT count(*) FROM bare;
      SELECT id, tag FROM events, unnest(tags) tag WHERE at < now() ORDER BY at < now(), id LIMIT 3`;
    const outcomes = await inDatabase(server.port, LOCALES.c, (comparer) =>
      tryScript(comparer, script),
    );
    const reasons = outcomes.map(({ details }) => details[0].split(/[,;:]/)[0]);
    t.deepEqual(reasons, [
      'WITH RECURSIVE under a LIMIT without ORDER BY',
      'the current time beside WITH RECURSIVE',
      'the current time beside ANY',
      'a constant divided by zero',
      'the table public.bare',
      // Only the compiler finds this one.
      'cannot follow the view followed',
    ]);
  },
  SERIAL,
);

testUnless(
  postgresMissing,
  "each form of a query has PostgreSQL's rows while its tables change",
  async (t) => {
    const script = readFileSync(join(import.meta.dirname, 'shapes.sql'), 'utf8');
    const outcomes = await inDatabase(server.port, LOCALES.c, (comparer) =>
      tryScript(comparer, script),
    );
    t.deepEqual(
      outcomes.filter(({ kind, hasRows }) => kind !== 'equal' || !hasRows),
      [],
    );
    t.deepEqual(
      outcomes.filter(({ isWhole, statement }) => isWhole && !statement.includes('RECURSIVE')),
      [],
    );
    t.deepEqual(outcomes[0].key, ['id']);
  },
  SERIAL,
);

for (const locale of ['icu', 'libc'] as const) {
  testUnless(
    postgresMissing,
    `text has PostgreSQL's case and order in a locale of ${locale}`,
    async (t) => {
      const cases = CASES.filter(({ signature }) =>
        /^(?:<|~~\*|lower|upper|min)\(text/.test(signature),
      );
      t.true(cases.length >= 5);
      t.deepEqual(await trySignatures(server.port, LOCALES[locale], cases), []);
    },
    SERIAL,
  );
}
