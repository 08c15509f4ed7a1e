/** Jobs that the release with data format 3 left unfinished, and its savepoints, give their exact results. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import test from 'ava';
import { parquetReadObjects } from 'hyparquet';
import { compressors } from 'hyparquet-compressors';
import { checkFinished, checkRecords, recordsIn } from '../fixtures/format-3/checks.ts';
import { ARCHIVES, JOBS } from '../fixtures/format-3/contents.ts';
import { Place } from './helpers/place.ts';

let ids: Record<string, string> = {};
let release = (): void => undefined;
test.before(async () => {
  release = await ARCHIVES.local.reserve();
  ids = ARCHIVES.local.extract();
});
test.after.always(() => release());

async function output(name: string, path: string): Promise<unknown[]> {
  const { sink } = JOBS[name];
  if (sink === 'sqlite' || sink === 'sqlite-last') {
    const database = new DatabaseSync(path, { readOnly: true });
    const rows = database.prepare('SELECT * FROM results').all();
    database.close();
    return rows;
  }
  if (sink !== 'parquet') return recordsIn(name, readFileSync(path, 'utf8'));
  const file = new Uint8Array(readFileSync(path)).buffer;
  const rows = await parquetReadObjects({ file, compressors });
  return rows.map(({ user, total }) => ({ user, total: Number(total) }));
}

for (const [name, { hasSavepoint, sink }] of Object.entries(JOBS)) {
  test.serial(`the stored job ${name} of format 3 continues to its exact result`, async (t) => {
    const dir = join(ARCHIVES.local.folder, name);
    const place = new Place(t, dir);
    const ask = async (...args: string[]): Promise<string> => {
      // A leaping clock would expire the time limit for opening a database.
      const running = place.start(args);
      const { code, stdout, stderr } = await (sink?.startsWith('sqlite')
        ? running.ended
        : place.soon(running));
      t.is(code, 0, `${args.join(' ')}: ${stderr}${stdout}`);
      return stdout;
    };
    const from = hasSavepoint ? ['--from', `${name}.savepoint`] : [];
    await ask('run', `${name}.json`, '--quiet', ...from);
    if (!hasSavepoint) await checkFinished(t, { name, id: ids[name], dir, ask });
    checkRecords(t, name, await output(name, join(dir, `${name}.out`)));
  });
}
