/**
 * Files that are copied entry by entry, installed, counted and discarded.
 */
import test from 'ava';
import { crc32 } from '../../src/core/index.ts';
import { SUM_BLOCK_BYTES } from '../../src/hydfs/block-sums.ts';
import { type LocalFileSystem, placeOf } from '../../src/hydfs/index.ts';
import { payloadOf } from '../../src/storage/index.ts';
import { bytes, codeOf, copy, fill, payloadsOf, summed } from './copy-helpers.ts';
import { collect, microtasks, openFiles, ROOT, simDisk, textOf } from './helpers.ts';

test('a copy is the same file, also after restarts, and its writers go on where they stood', async (t) => {
  const here = await openFiles(simDisk(1).mount());
  const disk = simDisk(2);
  const there = await openFiles(disk.mount(), { segmentBytes: 300 });
  const text = await fill(here, 'f', 30);
  const original = await here.openFile('f');
  const made = await copy(original, there);
  t.deepEqual(await payloadsOf(made), await payloadsOf(original));
  await there.close();
  const again = await openFiles(disk.mount(), { segmentBytes: 300 });
  t.is(await textOf(again.read('f')), text);
  t.deepEqual(await again.stat('f'), await here.stat('f'));
  const writer = await again.openWriter('f', 'w', 2);
  t.is(writer.position.seq, 30);
  t.is(Buffer.from(writer.position.meta).toString(), 'm30');
  t.is(await codeOf(again.openWriter('f', 'w', 1)), 'FENCED');
  await again.close();
  await here.close();
});

test('a copy of a trimmed file begins where that does, and is durable before its first entry', async (t) => {
  const here = await openFiles(simDisk(1).mount(), { segmentBytes: 300 });
  await fill(here, 'f', 40);
  await here.trim('f', 100);
  const original = await here.openFile('f');
  const { firstIndex } = original;
  t.true(firstIndex > 5);
  const disk = simDisk(2);
  const there = await openFiles(disk.mount());
  await there.install('f', await original.snapshotAt(firstIndex), firstIndex);
  disk.crash();
  const again = await openFiles(disk.mount());
  const { fileId } = placeOf('f');
  const createdAt = original.state.createdAt;
  t.deepEqual(await again.inventory(fileId), [
    { name: 'f', createdAt, firstIndex, nextIndex: firstIndex },
  ]);
  const made = await again.openFile('f');
  const entries = await collect(original.rawEntries(firstIndex));
  await made.copyIn(
    firstIndex,
    entries.map(({ payload }) => payloadOf([payload])),
  );
  t.deepEqual(await payloadsOf(made), await payloadsOf(original));
  t.deepEqual(await again.stat('f'), await here.stat('f'));
  t.is(await textOf(again.read('f')), await textOf(here.read('f')));
  t.is(await codeOf(collect(made.rawEntries(0))), 'LOG_TRIMMED');
  await again.close();
  await here.close();
});

test('an installed file takes the place of the one that was there', async (t) => {
  const here = await openFiles(simDisk(1).mount());
  await fill(here, 'f', 3);
  const disk = simDisk(2);
  const there = await openFiles(disk.mount());
  const old = await there.openWriter('f', 'other', 9, { create: true });
  await old.append({ seq: 1, parts: [bytes('something else')] });
  await copy(await here.openFile('f'), there);
  t.is(await textOf(there.read('f')), '<1><2><3>');
  t.is(await codeOf(old.append({ seq: 2, parts: [bytes('more')] })), 'LOG_CLOSED');
  await there.close();
  const again = await openFiles(disk.mount());
  t.is(await textOf(again.read('f')), '<1><2><3>');
  t.deepEqual(disk.paths(`${ROOT}/trash`), []);
  await again.close();
  await here.close();
});

test('a draft that is given up on its way does not take the place of what was counted since', async (t) => {
  const here = await openFiles(simDisk(1).mount());
  await fill(here, 'f', 3);
  const { fileId } = placeOf('f');
  const counted = await here.inventory(fileId);
  const file = await here.openFile('f');
  const draft = await here.draft('f', await file.snapshotAt(0), 0);
  const [{ payload }] = await collect(file.rawEntries(0));
  await draft.copyIn(0, [payloadOf([payload])]);
  const abort = new AbortController();
  const placed = draft.place(abort.signal);
  abort.abort(new Error('another primary counts'));
  await t.throwsAsync(placed, { message: 'another primary counts' });
  t.deepEqual(await here.inventory(fileId), counted);
  t.is(await textOf(here.read('f')), '<1><2><3>');
  await here.close();
});

test('wherever an installation is cut off, the old file or the new one is there', async (t) => {
  const here = await openFiles(simDisk(1).mount(), { segmentBytes: 300 });
  await fill(here, 'f', 40);
  await here.trim('f', 100);
  const original = await here.openFile('f');
  const { firstIndex } = original;
  const snapshot = await original.snapshotAt(firstIndex);
  const seen = new Map<string, number>();
  for (let step = 1; step < 60; step++) {
    const disk = simDisk(step);
    const first = await openFiles(disk.mount());
    await fill(first, 'f', 1);
    disk.diesAtStep = disk.steps + step;
    const installed = await codeOf(first.install('f', snapshot, firstIndex));
    disk.crash({ reorder: true });
    const files = await openFiles(disk.mount());
    const [extent] = await files.inventory(placeOf('f').fileId);
    const what = extent === undefined ? 'none' : extent.firstIndex === firstIndex ? 'new' : 'old';
    if (installed === 'none') t.is(what, 'new');
    if (what === 'old') t.is(await textOf(files.read('f')), '<1>');
    t.deepEqual([...disk.paths(`${ROOT}/trash`), ...disk.paths(`${ROOT}/placing`)], []);
    seen.set(what, (seen.get(what) ?? 0) + 1);
    await files.close();
  }
  t.deepEqual([...seen.keys()].sort(), ['new', 'old'], JSON.stringify([...seen]));
  await here.close();
});

test('a copy that could not take its place does not come back when its file is removed', async (t) => {
  const here = await openFiles(simDisk(1).mount(), { segmentBytes: 300 });
  await fill(here, 'f', 40);
  await here.trim('f', 100);
  const { firstIndex } = await here.openFile('f');
  const snapshot = await (await here.openFile('f')).snapshotAt(firstIndex);
  const { fileId } = placeOf('f');
  for (const remove of ['discard', 'wipe', 'install']) {
    for (let skip = 0; skip < 6; skip++) {
      const disk = simDisk(skip);
      const files = await openFiles(disk.mount());
      await fill(files, 'f', 1);
      disk.skippedDirSyncs = skip;
      disk.failingDirSyncs = 1;
      await codeOf(files.install('f', snapshot, firstIndex));
      disk.failingDirSyncs = 0;
      if (remove === 'discard') await files.discard('f');
      else if (remove === 'wipe') await files.wipePoint(fileId);
      else await files.install('f', snapshot, firstIndex);
      await files.close();
      disk.crash({ reorder: true });
      const after = await openFiles(disk.mount());
      t.is((await after.inventory(fileId)).length, remove === 'install' ? 1 : 0);
      await after.close();
    }
  }
  await here.close();
});

test('a file is counted with what is durable, and what is on its way is waited for', async (t) => {
  const disk = simDisk();
  const files = await openFiles(disk.mount());
  await files.create('f');
  const held = Promise.withResolvers<void>();
  disk.gate = held.promise;
  const append = files.append('f', bytes('a'));
  await microtasks(50);
  let counted = false;
  const inventory = files.inventory(placeOf('f').fileId).finally(() => {
    counted = true;
  });
  await microtasks(300);
  t.false(counted);
  held.resolve();
  await append;
  t.is((await inventory)[0].nextIndex, 2);
  await files.close();
});

test('discarding a file that is not there, or is being copied, does no harm', async (t) => {
  const here = await openFiles(simDisk(1).mount(), { segmentBytes: 300 });
  await fill(here, 'f', 40);
  const original = await here.openFile('f');
  const there = await openFiles(simDisk(2).mount());
  await there.discard('f');
  const payloads = (await collect(original.rawEntries(0))).map(({ payload }) => payload);
  const file = await there.install('f', await original.snapshotAt(0), 0);
  const copying = codeOf(file.copyIn(0, summed(payloads)));
  await there.discard('f');
  t.true(['none', 'LOG_CLOSED'].includes(await copying));
  t.is(await codeOf(file.copyIn(payloads.length, summed([payloads[0]]))), 'LOG_CLOSED');
  t.deepEqual(await there.list(), []);
  const reading = original.rawEntries(0);
  await reading.next();
  await here.remove('f');
  t.true(['none', 'LOG_CLOSED'].includes(await codeOf(collect(reading))));
  t.is(await codeOf(collect(original.bytes(0, 1000))), 'LOG_CLOSED');
  await there.close();
  await here.close();
});

test('checksums are the same however the entries lie on disk, and differ when they do', async (t) => {
  const here = await openFiles(simDisk(1).mount(), { segmentBytes: 3 * SUM_BLOCK_BYTES });
  const there = await openFiles(simDisk(2).mount(), { segmentBytes: SUM_BLOCK_BYTES });
  const writer = await here.openWriter('f', 'w', 1, { create: true });
  for (let seq = 1; seq <= 12; seq++) {
    await writer.append({ seq, parts: [new Uint8Array(300_000).fill(seq)] });
  }
  const original = await here.openFile('f');
  const made = await copy(original, there);
  const sums = await collect(original.sums(0, 14));
  t.deepEqual(await collect(made.sums(0, 14)), sums);
  t.deepEqual(
    sums.map(({ to }) => to),
    [6, 10, 14],
  );
  const tail = (await collect(original.rawEntries(10))).map(({ payload }) => payload);
  let expected = 0;
  for (const payload of tail) {
    const length = Buffer.alloc(4);
    length.writeUInt32LE(payload.length);
    expected = crc32(payload, crc32(length, expected));
  }
  t.is(sums[2].sum, expected);
  t.deepEqual(await collect(made.sums(3, 5)), await collect(original.sums(3, 5)));
  t.notDeepEqual(await collect(made.sums(3, 5)), await collect(original.sums(3, 6)));
  t.deepEqual(await collect(original.sums(14, 14)), []);
  t.is((await collect(original.sums(10, 99))).at(-1)?.to, 14);
  await here.close();
  await there.close();
});

test('a copy that never had an entry is no file, and whoever makes one there gets it', async (t) => {
  const here = await openFiles(simDisk(1).mount());
  await here.create('f');
  const snapshot = await (await here.openFile('f')).snapshotAt(0);
  for (const make of [
    (files: LocalFileSystem) => files.create('f', 'token'),
    (files: LocalFileSystem) => files.openWriter('f', 'w', 1, { create: true }),
  ]) {
    const there = await openFiles(simDisk(2).mount());
    await there.install('f', snapshot, 0);
    await make(there);
    t.is((await there.append('f', bytes('text'))).length, 4);
    t.is(await textOf(there.read('f')), 'text');
    await there.close();
  }
  await here.close();
});
