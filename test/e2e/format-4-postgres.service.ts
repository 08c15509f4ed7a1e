/** Jobs that followed PostgreSQL's tables and views in earlier releases continue from their replication slots. */
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { command } from '../cli/helpers.ts';
import { Database, databaseArguments, type StoredDatabase } from '../fixtures/database.ts';
import { asking, newestJob, sorted, untilRecords } from '../fixtures/format-4/checks.ts';
import { whyNoDatabase } from '../fixtures/format-4/servers.ts';
import { DATABASE as VIEWS } from '../fixtures/format-4-30461201/database.ts';
import { DATABASE as SERVER_VIEWS } from '../fixtures/format-4-a4f4198c/database.ts';
import { DATABASE as TABLES } from '../fixtures/format-4-fcae8d84/database.ts';
import { LATER } from '../fixtures/format-4-fcae8d84/oracle.ts';
import { startRainstorm } from '../helpers/processes.ts';
import { testUnless } from '../helpers/skip.ts';

async function continueJobs(t: ExecutionContext, { archive, jobs, views }: StoredDatabase) {
  t.timeout(400_000);
  t.teardown(await archive.reserve());
  const ids = archive.extract();
  const database = new Database(archive);
  const { server } = database;
  t.teardown(() => server.stop());
  await database.start();
  await database.change(LATER);
  const { env } = database;
  for (const [name, job] of Object.entries(jobs)) {
    const cwd = join(archive.folder, name);
    const { ended } = startRainstorm(t, databaseArguments(job), { cwd, env });
    await untilRecords(() => database.results(job), await server.sql(job.oracle), ended);
    // The server refreshes a whole view at each start, so only a later change tests the refresh by key.
    if (job.hasTemporarySlot)
      await server.sql("UPDATE users SET city = 'moved' WHERE city < 'city 3'");
    const expected = await server.sql(job.oracle);
    await untilRecords(() => database.results(job), expected, ended);
    const ask = asking(t, (words) => command(cwd, words, { env }));
    if (views !== undefined) {
      const report = await ask('verify', 'q', '--source');
      const outputs = job.code.split('COPY').length - 1;
      t.is(report.match(/ proved /g)?.length, outputs, report);
    }
    await ask('stop', 'q');
    t.is((await ended).code, 0, name);
    t.deepEqual(sorted(await database.results(job)), sorted(expected), name);
    t.deepEqual(await newestJob(ask), { id: ids[name], unfinished: [] }, name);
  }
  t.deepEqual(await server.sql('SELECT slot_name FROM pg_replication_slots'), []);
  t.deepEqual(await server.sql('SELECT pubname FROM pg_publication'), []);
}

const missing = whyNoDatabase();
testUnless(missing, 'jobs of fcae8d84 continue to follow tables', (t) => continueJobs(t, TABLES));
testUnless(missing, 'jobs of 30461201 continue to follow views', (t) => continueJobs(t, VIEWS));
testUnless(missing, 'jobs of a4f4198c continue to have the server refresh views', (t) =>
  continueJobs(t, SERVER_VIEWS),
);
