/**
 * Owners that cannot be seen as a process: in another container, on another machine, of format 1, or
 * of before a restart. Nobody is dead because he cannot be seen, and nobody who is dead is waited for.
 */
import { execFileSync } from 'node:child_process';
import {
  closeSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  statSync,
  unlinkSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import test from 'ava';
import { isFault, present } from '../../src/core/index.ts';
import {
  fencedDisk,
  type LockWait,
  lockDataDir,
  lockWaits,
  nodeDisk,
  readLock,
} from '../../src/storage/index.ts';
import { CONTAINER, noContainers } from '../helpers/container.ts';
import { startProcess } from '../helpers/processes.ts';
import { testUnless } from '../helpers/skip.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { lockOfAnotherMachine, rewriteLock } from './foreign-lock.ts';
import { SteppedClock } from './stepped-clock.ts';

const HOLDER = join(import.meta.dirname, 'lock-holder.ts');

testUnless(
  noContainers(),
  'an owner in another container keeps others out, and is followed when it was killed',
  async (t) => {
    const dir = tmpDir(t);
    const command = [...CONTAINER, process.execPath, HOLDER, dir];
    const first = startProcess(t, command, { cwd: dir });
    await first.untilStderr(/held/);
    const error = await t.throwsAsync(lockDataDir(dir));
    t.true(isFault(error, 'DATA_DIR_LOCKED'), String(error));
    t.regex(String(error), /is in use by process 1 on /);
    const second = startProcess(t, command, { cwd: dir });
    await second.untilStderr(/refused: .* is in use by process 1 on /);
    await second.kill('SIGKILL');
    await first.kill('SIGKILL');
    const clock = new SteppedClock();
    const next = await lockDataDir(dir, {}, { clock });
    t.is(clock.now(), 0, 'nothing was waited for');
    await next.release();
  },
);

test('an owner on another machine keeps others out as long as its heartbeat changes', async (t) => {
  const dir = tmpDir(t);
  await lockOfAnotherMachine(dir);
  let beat = 0;
  const clock = new SteppedClock(() => {
    beat += 1;
    if (beat === 4) rewriteLock(dir, { beat: '00000077' });
  });
  const error = await t.throwsAsync(lockDataDir(dir, {}, { clock }));
  t.true(isFault(error, 'DATA_DIR_LOCKED'), String(error));
  t.regex(String(error), /is in use by process \d+ on other;/);
  t.is(beat, 4, 'one change is enough');
});

test('an owner on another machine whose heartbeat stands still is followed after some seconds', async (t) => {
  const dir = tmpDir(t);
  await lockOfAnotherMachine(dir);
  const clock = new SteppedClock();
  const reported: unknown[] = [];
  const report = (wait: unknown): unknown => (wait as LockWait).dir === dir && reported.push(wait);
  lockWaits.subscribe(report);
  t.teardown(() => lockWaits.unsubscribe(report));
  t.is(await readLock(dir, clock), null);
  t.is(clock.now(), 8000);
  t.deepEqual(reported, [{ dir, owner: `${process.pid} on other`, seconds: 8 }]);
  const next = await lockDataDir(dir, {}, { clock });
  t.is(clock.now(), 8000, 'the same silence is not waited for twice');
  await next.release();
});

test('the owner of before a restart of the machine is not waited for', async (t) => {
  const dir = tmpDir(t);
  const lock = await lockDataDir(dir);
  await lock.release();
  const dead = createServer(); // a socket that is left without its process refuses
  const name = 'lock-socket.left';
  await new Promise<void>((resolve) => dead.listen(join(dir, 'bound'), resolve));
  execFileSync('ln', [join(dir, 'bound'), join(dir, name)]);
  await new Promise((resolve) => dead.close(resolve));
  rewriteLock(dir, { released: false, bootId: 'before', socket: name });
  const clock = new SteppedClock();
  t.is(await readLock(dir, clock), null);
  const next = await lockDataDir(dir, {}, { clock });
  t.is(clock.now(), 0);
  await next.release();
  t.false(readdirSync(dir).includes(name), 'what it left is cleared');
});

test('a process of format 1 is the owner while it answers', async (t) => {
  const dir = tmpDir(t);
  await (await lockDataDir(dir)).release();
  const old = { released: false, bootId: 'another', beat: undefined, socket: undefined };
  rewriteLock(dir, old);
  t.is(await readLock(dir), null);
  const server = createServer((connection) => connection.destroy());
  await new Promise<void>((resolve) => server.listen(join(dir, 'node.sock'), resolve));
  t.not(await readLock(dir), null);
  await new Promise((resolve) => server.close(resolve));
  t.is(await readLock(dir), null);
});

test('an owner that was paused notices that it lost the directory before it writes', async (t) => {
  const dir = tmpDir(t);
  const clock = new SteppedClock();
  const paused = await lockDataDir(dir, {}, { clock });
  const disk = fencedDisk(nodeDisk, paused);
  const file = await disk.open(join(dir, 'log'), 'create');
  await file.writev([Buffer.from('mine')], 0);
  rewriteLock(dir, { released: true }); // what another machine decides after it heard nothing
  const next = await lockDataDir(dir);
  clock.pass(60_000);
  for (const change of [
    () => file.writev([Buffer.from('late')], 0),
    () => file.truncate(0),
    () => disk.unlink(join(dir, 'log')),
    () => disk.open(join(dir, 'log'), 'create'),
  ]) {
    t.true(isFault(await t.throwsAsync(change()), 'DATA_DIR_LOST'));
  }
  t.is(readFileSync(join(dir, 'log'), 'utf8'), 'mine');
  await file.close();
  await paused.release();
  t.not(await readLock(dir), null, 'its end changes nothing for the next owner');
  await next.release();
});

test('a write that was under way when its owner was paused does not reach the next owner', async (t) => {
  const dir = tmpDir(t);
  await lockOfAnotherMachine(dir);
  const log = join(dir, 'control');
  mkdirSync(log);
  const [older, newest] = ['0000-aa.seg', '0001-bb.seg'].map((name) => join(log, name));
  for (const path of [older, newest]) writeFileSync(path, 'whole');
  const held = openSync(newest, 'r+');
  const { ino } = statSync(older);
  const next = await lockDataDir(dir, {}, { clock: new SteppedClock() });
  writeSync(held, 'late', 5);
  closeSync(held);
  t.is(readFileSync(newest, 'utf8'), 'whole');
  t.is(statSync(older).ino, ino, 'what nobody writes to is not copied');
  t.deepEqual(readdirSync(log).sort(), ['0000-aa.seg', '0001-bb.seg']);
  await next.release();
});

test('an owner that was paused and lost nothing goes on', async (t) => {
  const dir = tmpDir(t);
  const clock = new SteppedClock();
  const lock = await lockDataDir(dir, {}, { clock });
  const disk = fencedDisk(nodeDisk, lock);
  t.true(lock.isFresh);
  clock.pass(60_000);
  t.false(lock.isFresh);
  await (await disk.open(join(dir, 'log'), 'create')).close();
  t.true(lock.isFresh);
  await lock.release();
});

test('data of a newer format is refused with both versions and left as it is', async (t) => {
  const dir = tmpDir(t);
  await (await lockDataDir(dir)).release();
  rewriteLock(dir, { format: 99, release: '9.8.7' });
  const before = readdirSync(dir);
  const error = await t.throwsAsync(lockDataDir(dir));
  t.true(isFault(error, 'DATA_FORMAT_NEWER'), String(error));
  t.regex(String(error), /format 99 of release 9\.8\.7, .* up to format \d+ of release \d/);
  t.deepEqual(readdirSync(dir), before);
});

test('where sockets cannot be made, a process of this machine is known by its pid', async (t) => {
  const dir = tmpDir(t);
  const lock = await lockDataDir(dir);
  const socket = readdirSync(dir).find((name) => name.startsWith('lock-socket.'));
  unlinkSync(join(dir, present(socket, 'it has a socket')));
  const clock = new SteppedClock();
  t.true(isFault(await t.throwsAsync(lockDataDir(dir, {}, { clock })), 'DATA_DIR_LOCKED'));
  t.is(clock.now(), 0);
  await lock.release();
});
