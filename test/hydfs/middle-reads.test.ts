/** Reads that begin in the middle of a segment. */
import test from 'ava';
import type { FileSystem } from '../../src/hydfs/index.ts';
import { collect, openFiles, simDisk } from './helpers.ts';

const MIB = 1024 * 1024;
const CONTENT = Buffer.from(Uint32Array.from({ length: 4 * MIB }, (_, i) => i).buffer);
const PLACES = [15, 7, 11, 3, 12].map((mib) => mib * MIB + 12_345);

for (const entryBytes of [20_000, 300_000]) {
  test(`a read in the middle of a file skips the entries of ${entryBytes} bytes before it`, async (t) => {
    const disk = simDisk();
    const open = () =>
      openFiles(disk.mount(), { segmentBytes: entryBytes < 1e5 ? 9 * MIB : 2 * MIB });
    const costliestRead = async (files: FileSystem): Promise<number> => {
      let most = 0;
      for (const from of PLACES) {
        const before = disk.stats.bytesRead;
        const pieces = await collect(files.read('large', { from, to: from + 1000 }));
        t.deepEqual(Buffer.concat(pieces), CONTENT.subarray(from, from + 1000));
        most = Math.max(most, disk.stats.bytesRead - before);
      }
      return most;
    };
    const written = await open();
    await written.create('large');
    for (let at = 0; at < CONTENT.length; at += entryBytes)
      await written.append('large', CONTENT.subarray(at, at + entryBytes));
    t.true((await costliestRead(written)) < 2.5 * MIB, 'after writing');
    await written.close();

    const reopened = await open();
    t.true((await costliestRead(reopened)) > 4 * MIB, 'an older segment is scanned once');
    t.true((await costliestRead(reopened)) < 2.5 * MIB, 'after reading');
  });
}
