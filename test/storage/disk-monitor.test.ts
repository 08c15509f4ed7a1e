import { statSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { fault, systemRandom } from '../../src/core/index.ts';
import { DiskMonitor, keepReserve, nodeDisk, reserveBackedDisk } from '../../src/storage/index.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';

const systemError = (code: string) => Object.assign(new Error(code), { code });

/** A monitor whose writes and probes end when the test says so. */
function scripted() {
  const writes: PromiseWithResolvers<void>[] = [];
  const probes: (PromiseWithResolvers<void> & { kind: string })[] = [];
  const monitor = new DiskMonitor((kind) => {
    probes.unshift({ ...Promise.withResolvers<void>(), kind });
    return probes[0].promise;
  });
  const unlink = () => {
    writes.unshift(Promise.withResolvers());
    return writes[0].promise;
  };
  const revoke = new AbortController();
  const disk = monitor.watch({ ...nodeDisk, unlink }, revoke.signal);
  const tick = (count: number) => {
    for (let i = 0; i < count; i++) monitor.tick();
  };
  return { monitor, writes, probes, revoke, tick, write: () => disk.unlink('file') };
}

for (const [code, failure] of [
  ['EDQUOT', 'full'],
  ['EROFS', 'read-only'],
  ['EIO', 'failing'],
]) {
  test(`after ${code}, a disk is ${failure} until a recovery probe succeeds`, async (t) => {
    const { monitor, writes, probes, tick, write } = scripted();
    const written = write();
    writes[0].reject(systemError(code));
    await t.throwsAsync(written, { code });
    tick(1);
    probes[0].reject(systemError(code));
    await monitor.check();
    t.is(monitor.failure, failure);
    tick(1);
    t.is(probes[0].kind, 'recovery');
    probes[0].resolve();
    await monitor.check();
    t.is(monitor.failure, null);
  });
}

test('a slow disk hangs only once no write completes, and gets one probe at a time', async (t) => {
  const { monitor, writes, probes, tick, write } = scripted();
  for (let round = 0; round < 5; round++) {
    const written = write();
    tick(14);
    t.is(monitor.failure, null);
    writes[0].resolve();
    await written;
  }
  tick(15);
  t.is(monitor.failure, 'hanging');
  t.is(probes.length, 1);
});

test('a revoked disk refuses writes, and is drained when the earlier ones end', async (t) => {
  const { monitor, writes, revoke, write } = scripted();
  const written = write();
  revoke.abort();
  const refused = write();
  t.is(writes.length, 1);
  await t.throwsAsync(refused, { code: 'LOG_CLOSED' });
  t.false(monitor.isDrained);
  writes[0].resolve();
  await written;
  t.true(monitor.isDrained);
});

test('the disk monitor gives up when another process takes the directory', async (t) => {
  const monitor = new DiskMonitor(() => Promise.reject(fault('DATA_DIR_LOST', { dir: 'data' })));
  await monitor.check();
  t.throws(() => monitor.tick(), { code: 'DATA_DIR_LOST' });
});

test('the reserve is spent on a failed change, but never on a failed sync', async (t) => {
  const dir = tmpDir(t);
  await keepReserve(dir, systemRandom);
  const reserved = () => statSync(join(dir, 'reserve')).size;
  const whole = reserved();
  const needsSpace = async () => {
    if (reserved() === whole) throw systemError('ENOSPC');
  };
  const disk = reserveBackedDisk({ ...nodeDisk, rename: needsSpace, syncDir: needsSpace }, dir);
  await t.throwsAsync(disk.syncDir(dir), { code: 'ENOSPC' });
  await t.notThrowsAsync(disk.rename('a', 'b'));
});
