import { Readable } from 'node:stream';
import test from 'ava';
import { isFault } from '../../../src/core/index.ts';
import type { JobSpec } from '../../../src/job/index.ts';
import { openSavepoint } from '../../../src/job-manager/savepoints/open-savepoint.ts';
import {
  checkSavepoint,
  decodeSavepoint,
  encodeSavepoint,
  type SavepointFrame,
} from '../../../src/job-manager/savepoints/savepoint-file.ts';

const header = { id: 'a', takenAt: 'b', job: 'c', isFinal: true, spec: {}, sources: [], sinks: [] };
const frames: SavepointFrame[] = [
  { head: { kind: 'job', ...header }, data: Buffer.alloc(0) },
  { head: { kind: 'state', stage: 1, task: 0 }, data: Buffer.from('first') },
  { head: { kind: 'state', stage: 1, task: 1 }, data: Buffer.from('other') },
];

async function fileOf(some: readonly SavepointFrame[]): Promise<Buffer> {
  return Buffer.concat(await Array.fromAsync(encodeSavepoint(Readable.from(some))));
}

async function isRefused(bytes: Uint8Array): Promise<boolean> {
  return checkSavepoint(Readable.from([bytes]), 'file').then(
    () => false,
    (error: unknown) => isFault(error, 'SAVEPOINT_UNREADABLE'),
  );
}

test('frames are read back from chunks of any size', async (t) => {
  const bytes = [...(await fileOf(frames))].map((byte) => Buffer.of(byte));
  t.deepEqual(await Array.fromAsync(decodeSavepoint(Readable.from(bytes), 'file')), frames);
});

test('a file is refused if it is cut anywhere, has any byte changed, or is extended', async (t) => {
  const file = await fileOf(frames);
  t.false(await isRefused(file));
  for (let at = 0; at < file.length; at++) {
    t.true(await isRefused(file.subarray(0, at)), `cut at ${at}`);
    t.true(await isRefused(file.with(at, file[at] ^ 1)), `changed at ${at}`);
  }
  t.true(await isRefused(Buffer.concat([file, Buffer.of(0)])));
});

test('the refusal of another kind of file says how to pass an input', async (t) => {
  const checking = checkSavepoint(Readable.from([Buffer.from('GET /\n')]), 'in.log');
  await t.throwsAsync(checking, { message: /not a savepoint; .*`rainstorm run FILE INPUT`/ });
});

test('a file that lacks a whole frame is refused', async (t) => {
  const [whole, shorter] = [await fileOf(frames), await fileOf(frames.slice(0, 2))];
  const endBytes = shorter.length - shorter.indexOf('{"kind":"end"}') + 8;
  t.true(
    await isRefused(Buffer.concat([shorter.subarray(0, -endBytes), whole.subarray(-endBytes)])),
  );
});

test('a restore closes the file if the saved job cannot be decoded', async (t) => {
  const file = Readable.from([await fileOf(frames)], { autoDestroy: false });
  const fs = { read: () => file };
  await t.throwsAsync(openSavepoint(fs, { id: 'new', spec: {} as JobSpec }));
  t.true(file.destroyed);
});
