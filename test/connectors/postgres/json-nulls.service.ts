/** JSON's null differs from NULL on every route from a query to a table. */
import test, { type ExecutionContext } from 'ava';
import { Place } from '../../e2e/helpers/place.ts';
import { until } from '../../helpers/poll.ts';
import { testUnless } from '../../helpers/skip.ts';
import { PASSWORD, PostgresServer, postgresMissing } from './server.ts';

const server = new PostgresServer();

test.before(async () => {
  if (postgresMissing !== null) return;
  await server.start();
  await server.sql(`CREATE TABLE docs (id int PRIMARY KEY, payload jsonb, list jsonb[]);
    INSERT INTO docs VALUES (1, 'null', '{"null",NULL,"[null]"}'), (2, NULL, NULL), (3, '1.10', '{"null"}')`);
});
test.after.always(() => server.remove());

function placeOf(t: ExecutionContext) {
  const place = new Place(t);
  const file = place.write('password', PASSWORD);
  return { place, url: (table: string) => `${server.url(table)}?password.file=${file}` };
}

const rowsOf = (table: string) => server.sql(`SELECT * FROM ${table} ORDER BY id`);

testUnless(postgresMissing, "only a JSON column takes a computed JSON's null", async (t) => {
  const { place, url } = placeOf(t);
  await server.sql('CREATE TABLE computed (id int, j jsonb, n int, s text, l jsonb[], o json)');
  place.write('in.csv', 'id,doc\n1,[null]\n2,[]\n');
  const query = "SELECT id, doc->0 AS j, j AS n, j AS s, [j] AS l, {a: j} AS o FROM 'in.csv'";
  await place.done(t, ['sql', query, '--to', url('computed'), '--strict']);
  t.deepEqual(await rowsOf('computed'), [
    '1|null|NULL|NULL|{"null"}|{"a":null}',
    '2|NULL|NULL|NULL|{NULL}|{"a":null}',
  ]);
});

// A batch of changes with the word "payload" may have envelopes, so it is read line by line.
for (const [name, source, other] of [
  ['shared', 'jsonl(URL, typed=True)', "rows.transform(lambda row: len(row)); rows.to('n.txt')"],
  ['followed', 'changes(URL, follow=True)', ''],
]) {
  testUnless(postgresMissing, `a query keeps the JSON of a ${name} table`, async (t) => {
    const { place, url } = placeOf(t);
    await server.sql(`CREATE TABLE ${name} (LIKE docs INCLUDING ALL)`);
    place.write(
      'job.py',
      `import rainstorm
URL = '${url('docs')}'
rows = rainstorm.${source}
rainstorm.sql('FROM t', t=rows).to('${url(name)}')
${other}
rainstorm.run()`,
    );
    const job = place.start(['run', 'job.py']);
    t.teardown(async () => {
      job.interrupt();
      await job.ended;
    });
    await until(async () => (await rowsOf(name)).length === 3, { what: 'the rows' });
    t.deepEqual(await rowsOf(name), await rowsOf('docs'));
  });
}
