/** A node of the release f3ac2679e was killed with undelivered results. Its scans, exchanges and writers continue. */
import { command } from '../cli/helpers.ts';
import { Database } from '../fixtures/database.ts';
import { asking, checkResumed, sorted, untilRecords } from '../fixtures/format-4/checks.ts';
import { whyNoDatabase } from '../fixtures/format-4/servers.ts';
import {
  ARCHIVE,
  JOBS,
  NODE_COMMAND,
  portion,
  STORED,
} from '../fixtures/format-4-f3ac2679e/cluster.ts';
import { startRainstorm } from '../helpers/processes.ts';
import { testUnless } from '../helpers/skip.ts';

const LONG_MS = 560_000;

testUnless(whyNoDatabase(), 'scans, exchanges and writers of f3ac2679e continue', async (t) => {
  t.timeout(LONG_MS);
  t.teardown(await ARCHIVE.reserve());
  const ids = ARCHIVE.extract();
  const database = new Database(ARCHIVE);
  const { server } = database;
  t.teardown(() => server.stop());
  await database.start();
  const options = { cwd: ARCHIVE.folder, env: database.env };
  const node = startRainstorm(t, NODE_COMMAND, { ...options, deadlineMs: LONG_MS });
  await node.untilStderr(/listening on/);
  const ask = asking(t, (words) => command(options.cwd, [...words, '--data', 'node-0'], options));
  const more = portion(STORED, 600);
  await ask(...more.command);
  await server.sql(more.insert);
  for (const [name, { oracle }] of Object.entries(JOBS)) {
    const read = () => server.sql(`SELECT * FROM ${name}`);
    const expected = await server.sql(oracle);
    await untilRecords(read, expected);
    await ask('stop', name);
    t.deepEqual(sorted(await read()), sorted(expected), name);
    await checkResumed(t, { name, id: ids[name], ask });
  }
});
