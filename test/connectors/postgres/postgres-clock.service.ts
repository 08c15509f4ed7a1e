/** `now()` over followed tables. */
import { appendFileSync } from 'node:fs';
import test from 'ava';
import { Place } from '../../e2e/helpers/place.ts';
import { checkNoFalseAlert, checkSlowPayment, linesOf } from '../../e2e/helpers/unpaid-orders.ts';
import { testUnless } from '../../helpers/skip.ts';
import { PostgresServer, postgresMissing } from './server.ts';

const server = new PostgresServer();

test.before(async () => {
  if (postgresMissing !== null) return;
  await server.start();
  await server.sql("ALTER SYSTEM SET wal_writer_delay = '2s'");
  await server.sql('SELECT pg_reload_conf()');
});
test.after.always(() => server.remove());

testUnless(postgresMissing, "a backlog in the server's log raises no false alert", async (t) => {
  const place = new Place(t);
  await server.sql(`CREATE TABLE payments (id int PRIMARY KEY, ts timestamptz);
    CREATE TABLE other (n int)`);
  await checkNoFalseAlert(t, place, {
    orders: 'orders.jsonl',
    payments: server.directUrl('payments'),
    async add(source, ids, ts) {
      if (source === 'payments') await server.sql(`INSERT INTO payments VALUES (${ids}, '${ts}')`);
      else appendFileSync(place.path('orders.jsonl'), `${linesOf(ids, ts).join('\n')}\n`);
    },
    // The server sends nothing while it decodes the changes of another table.
    async addBacklog() {
      await server.sql('INSERT INTO other SELECT generate_series(1, 500000)');
    },
  });
});

testUnless(postgresMissing, 'a commit that is not flushed yet raises no false alert', async (t) => {
  await server.sql('CREATE TABLE unflushed (id int PRIMARY KEY, ts timestamptz)');
  await checkSlowPayment(t, new Place(t), {
    payments: server.directUrl('unflushed'),
    pay: (id, ts) =>
      server.sql(`BEGIN; SET LOCAL synchronous_commit = off;
        INSERT INTO unflushed VALUES (${id}, '${ts}'); COMMIT`),
  });
});
