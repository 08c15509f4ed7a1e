/** A load that has recorded no history needs all of its files once more. */
import test from 'ava';
import { inputsFileName, seenFileName } from '../../src/job/index.ts';
import { lostFile } from '../../src/job-manager/accept/unrecorded-files.ts';
import { openFiles, simDisk } from '../hydfs/helpers.ts';

test('a file counts as lost only after a load without a history', async (t) => {
  const fs = await openFiles(simDisk().mount());
  t.teardown(() => fs.close());
  const run = async (letter: string, again: string, ...names: string[]) => {
    const id = letter.repeat(32);
    const list = names.map((name) => `${JSON.stringify({ name })}\n`).join('');
    await fs.create(inputsFileName(id, 0));
    await fs.append(inputsFileName(id, 0), Buffer.from(list));
    return { id, spec: { sources: [{}], sink: { again } } };
  };
  const load = await run('a', 'new-files', 'mon.csv', 'tue.csv');
  const complete = await run('b', 'new-files', 'mon.csv', 'tue.csv', 'wed.csv');
  const partial = await run('c', 'new-files', 'tue.csv', 'wed.csv');
  t.is(await lostFile(fs, load, complete), null);
  t.is(await lostFile(fs, load, partial), 'mon.csv');
  t.is(await lostFile(fs, await run('d', 'replace', 'mon.csv'), partial), null);
  await fs.create(seenFileName(load.id));
  t.is(await lostFile(fs, load, partial), null);
});
