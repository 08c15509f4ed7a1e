/** A column that is empty in the first run of a load gets the type of its first values. */
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { Place, range } from '../../e2e/helpers/place.ts';
import { until } from '../../helpers/poll.ts';
import { testUnless } from '../../helpers/skip.ts';
import { runTool, toolsMissing } from '../parquet/tools.ts';
import { PASSWORD, PostgresServer, postgresMissing } from '../postgres/server.ts';

const server = new PostgresServer();

test.before(() => (postgresMissing === null ? server.start() : undefined));
test.after.always(() => server.remove());

/** Enough for a row group, and for the text of COPY. */
const ROWS = 9000;

testUnless(postgresMissing ?? toolsMissing, 'later numbers stay numbers', async (t) => {
  const place = new Place(t);
  const secret = `password.file=${place.write('password', PASSWORD)}`;
  const table = (name: string) => `'${server.url(name)}?${secret}&again=new-files'`;
  place.write(
    'load.sql',
    `CREATE VIEW fees AS SELECT id, fee, fee::VARCHAR AS note FROM 'in';
    COPY fees TO ${table('many')};
    COPY (FROM fees WHERE id IN (0, ${ROWS})) TO ${table('few')};
    COPY (SELECT id % 2 AS odd, max(fee) AS fee FROM fees GROUP BY 1) TO ${table('most')} (key (odd));
    COPY (SELECT *, {fee: fee} AS nested FROM fees) TO 'many/?again=new-files' (format parquet);
    COPY (SELECT *, [fee] AS nested FROM fees WHERE id IN (0, ${ROWS})) TO 'few/?again=new-files' (format parquet);`,
  );
  place.write('in/1.csv', ['id,fee', ...range(0, ROWS).map((id) => `${id},`), ''].join('\n'));
  await place.done(t, ['run', 'load.sql']);
  const texts = "SELECT col_description('many'::regclass, 3) IS NULL";
  t.deepEqual(await server.sql(texts), ['t'], 'a cast decides the type');
  place.write('in/2.csv', `id,fee\n${ROWS},10\n${ROWS + 2},9\n`);
  await place.done(t, ['run', 'load.sql']);

  for (const name of ['many', 'few', 'most']) {
    const found = await server.sql(`SELECT max(fee), pg_typeof(max(fee)) FROM ${name}`);
    t.deepEqual(found, ['10|bigint'], name);
  }
  const reader = join(import.meta.dirname, '../parts/read_archive.py');
  const archives = [
    { name: 'many', at: ROWS, nest: (fee: number | null) => ({ fee }) },
    { name: 'few', at: 1, nest: (fee: number | null) => [fee] },
  ];
  for (const { name, at, nest } of archives) {
    const read = await runTool<Record<string, unknown[]>>(reader, place.path(name));
    const expected = [
      { id: 0, fee: null, note: null, nested: nest(null) },
      { id: ROWS, fee: 10, note: '10', nested: nest(10) },
    ];
    for (const rows of Object.values(read)) t.deepEqual([rows[0], rows[at]], expected, name);
  }
  const { stdout } = await place.run(['sql', "SELECT max(fee), max(nested.fee) FROM 'many'"]);
  t.deepEqual(Object.values(JSON.parse(stdout)), [10, 10]);
});

testUnless(postgresMissing, 'so they do in a followed job', async (t) => {
  const place = new Place(t);
  const url = `${server.url('followed')}?password.file=${place.write('password', PASSWORD)}`;
  const path = place.write('in.jsonl', '{"id":1,"fee":null}\n');
  const running = place.start(['sql', "SELECT fee AS paid FROM 'in.jsonl'", '--follow', '-o', url]);
  t.teardown(() => running.interrupt());
  const rows = () => server.sql('SELECT paid, pg_typeof(paid) FROM followed').catch(() => []);
  await until(async () => (await rows()).length === 1, { what: 'the first row' });
  appendFileSync(path, '{"id":2,"fee":10}\n');
  await until(async () => (await rows()).length === 2, { what: 'the second row' });
  t.true((await rows()).includes('10|bigint'));
});
