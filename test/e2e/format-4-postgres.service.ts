/** Jobs that followed PostgreSQL's tables and views in earlier releases continue from their replication slots. */
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { command } from '../cli/helpers.ts';
import { Database, databaseArguments, type StoredDatabase } from '../fixtures/database.ts';
import { asking, newestJob, sorted, untilRecords } from '../fixtures/format-4/checks.ts';
import { whyNoDatabase } from '../fixtures/format-4/servers.ts';
import { DATABASE as VIEWS } from '../fixtures/format-4-30461201/database.ts';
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
    const expected = await server.sql(job.oracle);
    const { ended } = startRainstorm(t, databaseArguments(job), { cwd, env });
    await untilRecords(() => database.results(job), expected, ended);
    const ask = asking(t, (words) => command(cwd, words, { env }));
    if (views !== undefined) t.regex(await ask('verify', 'q', '--source'), /equals its view/);
    await ask('stop', 'q');
    t.is((await ended).code, 0, name);
    t.deepEqual(sorted(await database.results(job)), sorted(expected), name);
    t.deepEqual(await newestJob(ask), { id: ids[name], unfinished: [] }, name);
  }
  t.deepEqual(await server.sql('SELECT slot_name FROM pg_replication_slots'), []);
}

const missing = whyNoDatabase();
testUnless(missing, 'jobs of fcae8d84 continue to follow tables', (t) => continueJobs(t, TABLES));
testUnless(missing, 'jobs of 30461201 continue to follow views', (t) => continueJobs(t, VIEWS));
