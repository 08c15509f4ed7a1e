/** The files of a guest over real connections, to owners that exit at any moment. */
import { text } from 'node:stream/consumers';
import test, { type ExecutionContext } from 'ava';
import { silentLog, systemClock } from '../../src/core/index.ts';
import { type FileSystem, LocalFileSystem } from '../../src/hydfs/index.ts';
import { parseJobFile } from '../../src/job/index.ts';
import { guestFiles } from '../../src/node/guests/guest-files.ts';
import { Node, openRun, type RunService } from '../../src/node/index.ts';
import { nodeDisk } from '../../src/storage/index.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';

/** Every third operation takes effect, but its owner exits before it has answered. */
async function forgetfulOwners(t: ExecutionContext): Promise<FileSystem> {
  const options = { disk: nodeDisk, root: tmpDir(t), clock: systemClock, log: silentLog };
  const real = await LocalFileSystem.open({ ...options, sync: 'os' });
  t.teardown(() => real.close());
  let steps = 0;
  const next = (): { fs: FileSystem; isLost: boolean } => {
    const answer = <T>(result: T): T => {
      steps += 1;
      if (!made.isLost && steps % 3 === 0) [made.isLost, owner] = [true, next()];
      if (made.isLost) throw new Error('the owner has exited');
      return result;
    };
    const items = async function* <T>(all: AsyncIterable<T>): AsyncGenerator<T> {
      for await (const item of all) yield answer(item);
    };
    const fs: FileSystem = Object.assign(Object.create(real) as FileSystem, {
      stat: (name) => real.stat(name),
      create: (...args) => real.create(...args).then(answer),
      append: (...args) => real.append(...args).then(answer),
      remove: (...args) => real.remove(...args).then(answer),
      read: (...args) => items(real.read(...args)),
      entries: (...args) => real.entries(...args),
      async openWriter(...args) {
        const writer = await real.openWriter(...args);
        return { ...writer, append: (entry) => writer.append(entry).then(answer) };
      },
    } satisfies Partial<FileSystem>);
    const made = { fs, isLost: false };
    return made;
  };
  let owner = next();
  return guestFiles({ current: async () => owner });
}

test('an operation whose answer is lost with its owner takes effect once', async (t) => {
  const fs = await forgetfulOwners(t);
  const lines = Array.from({ length: 20 }, (_, i) => `${i}\n`);
  for (const name of ['a', 'b', 'numbered', 'plain']) await fs.create(name);
  const writer = await fs.openWriter('numbered', 'task', 1);
  await Promise.all(
    lines.map((line, i) => writer.append({ seq: i + 1, parts: [Buffer.from(line)] })),
  );
  for (const line of lines) await fs.append('plain', Buffer.from(line));
  for (const name of ['numbered', 'plain']) t.is(await text(fs.read(name)), lines.join(''));

  await fs.openWriter('numbered', 'task', 2);
  await t.throwsAsync(writer.append({ seq: 21, parts: [] }), { code: 'FENCED' });
  for (const name of ['a', 'b', 'plain']) await t.notThrowsAsync(fs.remove(name));
});

test('entries of any size keep their order, also when the guest takes over', async (t) => {
  const data = tmpDir(t);
  const owner = await Node.open({ data, threads: 0, sync: 'os' });
  const job =
    '{ sources: [{ file: a }], stages: [{ name: same, type: transform, run: identity }], sink: { file: b } }';
  const expected = parseJobFile(job, 'job.yaml', data, () => false);
  const guest = (await openRun({ data, expected, clock: systemClock, threads: 0 })) as RunService;
  t.teardown(() => guest.close());
  const fs = guest.fs as FileSystem;
  const writer = await fs.openWriter('log', 'task', 1, { create: true });
  const sizes = [40 * 2 ** 20, 0, ...Array.from({ length: 1100 }, (_, i) => i % 3)];
  const append = (size: number, i: number) =>
    writer.append({ seq: i + 1, parts: size === 0 ? [] : [Buffer.alloc(size)] });
  await Promise.all(sizes.map(append));
  const seen: number[] = [];
  for await (const { kind, data: bytes } of fs.entries('log')) {
    if (kind === 'append') seen.push(bytes.length);
    if (seen.length === 10) await Promise.all([append(5, sizes.length), owner.close()]);
  }
  t.deepEqual(seen, [...sizes, 5]);
});
