import { Readable } from 'node:stream';
import test, { type ExecutionContext } from 'ava';
import { PipedInput, type PipeReader } from '../../src/connectors/pipes/piped-input.ts';
import type { FileSystem } from '../../src/hydfs/index.ts';
import { pipedEndFileName, pipedInputFileName } from '../../src/job/index.ts';
import { until } from '../helpers/poll.ts';
import { openFiles, simDisk } from '../hydfs/helpers.ts';
import { ManualClock } from '../leader/helpers/manual-clock.ts';

const job = '0af3';
const text = Array.from({ length: 4000 }, (_, i) => `line ${i} of a stream\n`).join('');
const going = new AbortController().signal;

/** A job that reads everything at once. */
const reader: PipeReader = {
  job,
  source: 0,
  bytesRead: async () => Number.POSITIVE_INFINITY,
  hasEnded: async () => undefined,
};

async function open(t: ExecutionContext): Promise<FileSystem> {
  const fs = await openFiles(simDisk().mount());
  t.teardown(() => fs.close());
  return fs;
}

/** `bytes` as they may come through a pipe. */
function stream(bytes: string, step = 1000): AsyncIterator<Uint8Array> {
  const all = Buffer.from(bytes);
  const count = Math.ceil(all.length / step);
  const pieces = Array.from({ length: count }, (_, i) => all.subarray(i * step, (i + 1) * step));
  return Readable.from(pieces)[Symbol.asyncIterator]();
}

const inputOf = (fs: FileSystem, input: AsyncIterator<Uint8Array> | null): PipedInput =>
  new PipedInput({ fs, input, clock: new ManualClock() });

async function stored(fs: FileSystem): Promise<string> {
  const pieces: Uint8Array[] = [];
  for await (const piece of fs.read(pipedInputFileName(job, 0))) pieces.push(piece);
  return Buffer.concat(pieces).toString();
}

const isWhole = async (fs: FileSystem): Promise<boolean> =>
  (await fs.list(pipedEndFileName(job, 0))).length === 1;

test('a stream is stored with its last half line, and its end is said behind it', async (t) => {
  const fs = await open(t);
  await inputOf(fs, stream(`${text}no newline`)).store(reader, going);
  t.is(await stored(fs), `${text}no newline`);
  t.true(await isWhole(fs));
});

test('the beginning of a stream is stored before its job, and the rest behind it', async (t) => {
  for (const length of [text.length, 5005, 0]) {
    const fs = await open(t);
    const input = inputOf(fs, stream(text.slice(0, length)));
    await input.begin(job, 0);
    t.is(await stored(fs), text.slice(0, length));
    t.true(await isWhole(fs), 'all of it was there');
  }
  const fs = await open(t);
  const clock = new ManualClock();
  const more = Promise.withResolvers<Uint8Array>();
  const slow = (async function* () {
    yield Buffer.from('one\ntw');
    yield more.promise;
  })();
  const input = new PipedInput({ fs, input: slow, clock });
  const begun = input.begin(job, 0);
  await until(() => clock.waiting === 1, { what: 'a stream that is waited for' });
  clock.advance(300);
  await begun;
  t.is(await stored(fs), 'one\n');
  more.resolve(Buffer.from('o\n'));
  await input.store(reader, going);
  t.is(await stored(fs), 'one\ntwo\n');
});

test('a stream that breaks off by an interrupt ends with a whole line, and its end is not said', async (t) => {
  const fs = await open(t);
  const over = new AbortController();
  const hasEnded = async (): Promise<void> => over.abort(); // the signal comes behind the end
  await inputOf(fs, stream(text.slice(0, 5005))).store({ ...reader, hasEnded }, over.signal);
  const found = await stored(fs);
  t.is(found, text.slice(0, text.lastIndexOf('\n', 5004) + 1));
  t.false(await isWhole(fs));

  const again = inputOf(fs, stream(text, 777));
  await again.goOn(job, 0);
  await again.store(reader, going);
  t.is(await stored(fs), text, 'the same stream goes on behind what is stored');
  t.true(await isWhole(fs));
});

test('another stream than the one that was stored is refused at the byte that differs', async (t) => {
  const fs = await open(t);
  await fs.create(pipedInputFileName(job, 0));
  await fs.append(pipedInputFileName(job, 0), Buffer.from(text.slice(0, 3000)));
  const other = `${text.slice(0, 2001)}X${text.slice(2002)}`;
  const goOn = (bytes: string): Promise<void> => inputOf(fs, stream(bytes)).goOn(job, 0);
  await t.throwsAsync(goOn(other), { code: 'STDIN_OTHER', message: /at byte 2001 from / });
  await t.throwsAsync(goOn(text.slice(0, 2500)), { code: 'STDIN_SHORT', message: /2500.*3000/ });
  await fs.create(pipedEndFileName(job, 0));
  await t.throwsAsync(goOn(text), { code: 'STDIN_OTHER', message: /at byte 3000 from / });
  await t.notThrowsAsync(goOn(text.slice(0, 3000)));
});

test('without a stream a job resumes only if it has stored the end', async (t) => {
  const fs = await open(t);
  await fs.create(pipedInputFileName(job, 0));
  await fs.append(pipedInputFileName(job, 0), Buffer.from('one\n'));
  for (const none of [null, stream('')]) {
    await t.throwsAsync(inputOf(fs, none).goOn(job, 0), { code: 'STDIN_MISSING' });
    t.false(await isWhole(fs));
  }
  await fs.create(pipedEndFileName(job, 0));
  for (const none of [null, stream('')]) await t.notThrowsAsync(inputOf(fs, none).goOn(job, 0));
});

test('a stream is left alone when the job is far behind, and taken up when it has read on', async (t) => {
  const fs = await open(t);
  const clock = new ManualClock();
  const block = Buffer.alloc(8 * 1024 * 1024, 'x');
  block[block.length - 1] = 10;
  let given = 0;
  const input = (async function* () {
    for (; given < 12; given++) yield block;
  })();
  let read = 0;
  const bytesRead = async (): Promise<number> => read;
  const storing = new PipedInput({ fs, input, clock }).store({ ...reader, bytesRead }, going);
  await until(() => clock.waiting === 1, { what: 'a stream that waits' });
  t.is(given, 8, 'the ninth block is taken and not stored');
  read = 12 * block.length;
  clock.advance(100);
  await storing;
  t.is((await fs.stat(pipedInputFileName(job, 0))).length, 12 * block.length);
});
