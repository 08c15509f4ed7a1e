/** The files of a log are found while others rotate it. */
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import test, { type ExecutionContext } from 'ava';
import { findLogFiles } from '../../src/connectors/files/log-folder.ts';
import { Workshop } from '../crash/program.ts';
import { RotatedLog } from '../helpers/rotated-log.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';

const GENERATIONS = 12;
const SEARCHES = 60;
/** Until the planted bug shows itself, which it does in a few. */
const SEARCHES_MAX = 1000;
const workshop = new Workshop();
test.after.always(() => workshop.close());

/** Whether files were missing in one of so many searches. */
async function isIncomplete(
  t: ExecutionContext,
  find: typeof findLogFiles,
  searches: number,
): Promise<boolean> {
  const log = new RotatedLog(join(tmpDir(t), 'app.log'), 'steps');
  log.append();
  for (let i = 0; i < GENERATIONS; i++) log.rename();
  for (let search = 0; search < searches; search++) {
    const before = await inodes(log, find);
    const searching = inodes(log, find);
    for (let ticks = search % 20; ticks > 0; ticks--) await setImmediate();
    log.rename();
    const found = await searching;
    if (before.some((inode) => !found.includes(inode))) return true;
  }
  return false;
}

async function inodes({ path }: RotatedLog, find: typeof findLogFiles): Promise<number[]> {
  const { rotated, live } = await find(path);
  return [...rotated, live].flatMap((file) => (file === null ? [] : [file.inode]));
}

test('no file of a log is overlooked while it is renamed', async (t) => {
  t.false(await isIncomplete(t, findLogFiles, SEARCHES));
  const patch = {
    file: 'connectors/files/log-folder.ts',
    from: 'if (placesOf(again) === placesOf(files)) return again;',
    to: 'return files;',
  };
  const entry = 'src/connectors/files/log-folder.ts';
  const planted = await workshop.load<{ findLogFiles: typeof findLogFiles }>(entry, [patch]);
  t.true(await isIncomplete(t, planted.findLogFiles, SEARCHES_MAX));
});
