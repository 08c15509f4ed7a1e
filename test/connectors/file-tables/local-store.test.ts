/** Which local files a table has, and what it hears about them. */
import { mkdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { UnreadableFile } from '../../../src/connectors/file-tables/file-store.ts';
import { LocalStore } from '../../../src/connectors/file-tables/local-store.ts';
import { silentLog, systemClock } from '../../../src/core/index.ts';
import { until } from '../../helpers/poll.ts';
import { tmpDir } from '../../helpers/tmp-dir.ts';

function folderWith(t: ExecutionContext, pattern: string, names: readonly string[]) {
  const baseDir = tmpDir(t);
  const path = (name: string): string => join(baseDir, 'in', name);
  for (const name of names) {
    mkdirSync(dirname(path(name)), { recursive: true });
    writeFileSync(path(name), name);
  }
  const heard: (string | null)[] = [];
  const store = new LocalStore({
    ...{ url: 'files:in', root: 'in/', pattern, baseDir, settleMs: 60_000 },
    ...{ clock: systemClock, log: silentLog },
    isExcluded: (name) => name === 'in/output',
    changed: (name) => void heard.push(name),
  });
  t.teardown(() => store.close());
  const listed = async () => (await store.list()).map((file) => file.path.slice(3)).toSorted();
  return { store, path, heard, listed };
}

test('a folder has the files below it, except hidden and unfinished ones and outputs', async (t) => {
  const names = ['a', 'b/c/d', '.e', '.f/g', 'h.md.part', 'output'];
  const { path, listed } = folderWith(t, '**/*', names);
  symlinkSync('..', path('b/loop'));
  symlinkSync('a', path('link'));
  t.deepEqual(await listed(), ['a', 'b/c/d', 'link']);
  const pattern = folderWith(t, 'x*/*.md', ['x1/a.md', 'x1/b.txt', 'y/c.md', 'x2/d/e.md']);
  t.deepEqual(await pattern.listed(), ['x1/a.md']);
});

test('a file that has just been written has not settled, and is not read once it changes', async (t) => {
  const { store, path } = folderWith(t, '*', ['a']);
  const [file] = await store.list();
  t.false(file.isSettled);
  t.is(String(await store.read(file)), 'a');
  writeFileSync(path('a'), 'longer');
  t.is(await store.read(file), null);
});

test('a change in a subfolder is heard, and a renamed folder asks for a listing', async (t) => {
  const { store, path, heard } = folderWith(t, '**/*', ['sub/a']);
  await store.list();
  writeFileSync(path('sub/a'), 'new');
  await until(() => heard.includes('in/sub/a'), { what: 'the edit' });
  renameSync(path('sub'), join(path('..'), 'away'));
  await until(() => heard.includes('in/sub'), { what: 'the rename' });
  heard.length = 0;
  t.is(await store.find('in/sub'), null);
  t.true(heard.includes(null));
});

test('a missing folder is an outage, and not the deletion of its files', async (t) => {
  const { store, path } = folderWith(t, '*', ['a']);
  rmSync(path(''), { recursive: true });
  await t.throwsAsync(store.list(), { code: 'CONNECTOR_UNAVAILABLE' });
  await t.throwsAsync(store.find('in/a'), { code: 'CONNECTOR_UNAVAILABLE' });
});

test('a file whose name is not UTF-8 is listed, so that it becomes a dead letter', async (t) => {
  const { store, path } = folderWith(t, '*.md', ['a']);
  writeFileSync(Buffer.from(path('caf\xe9.md'), 'latin1'), 'text');
  const [file] = await store.list();
  await t.throwsAsync(store.read(file), { instanceOf: UnreadableFile });
});
