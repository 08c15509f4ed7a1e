import test from 'ava';
import { sleep, systemClock } from '../../src/core/index.ts';
import type { FileSystem, FileWriter, LocalFileSystem } from '../../src/hydfs/index.ts';
import { ChannelSender } from '../../src/worker/channels/channel-sender.ts';
import type { ChannelPort } from '../../src/worker/channels/output-port.ts';
import { until } from '../helpers/poll.ts';
import { CREDIT, filesWith, job, sourceStates, startSource } from './one-source.ts';

const CONSUMER_EPOCH = 1;

/** `files`, whose answers about the file `in` wait once `hold` was called. */
function holdingStats(files: LocalFileSystem) {
  const asked = Promise.withResolvers<void>();
  const released = Promise.withResolvers<void>();
  let holding = false;
  const stat = async (name: string) => {
    if (holding && name === 'in') {
      asked.resolve();
      await released.promise;
    }
    return files.stat(name);
  };
  const fs = altered(files, { stat });
  return {
    fs,
    asked: asked.promise,
    release: released.resolve,
    hold: () => {
      holding = true;
    },
  };
}

/** `files`, whose writers wait before each append once `hold` was called. */
function holdingAppends(files: LocalFileSystem) {
  const asked = Promise.withResolvers<void>();
  const released = Promise.withResolvers<void>();
  let holding = false;
  const openWriter: FileSystem['openWriter'] = async (...args) => {
    const writer = await files.openWriter(...args);
    const append: FileWriter['append'] = async (what) => {
      if (holding) {
        asked.resolve();
        await released.promise;
      }
      return writer.append(what);
    };
    return altered(writer, { append });
  };
  const fs = altered(files, { openWriter });
  return { fs, asked: asked.promise, release: released.resolve, hold: () => (holding = true) };
}

/** `target` with some of its members replaced. */
function altered<T extends object>(target: T, members: Partial<T>): T {
  return new Proxy(target, {
    get(of, name) {
      const value: unknown = Reflect.get(members, name) ?? Reflect.get(of, name);
      return typeof value === 'function' && !(name in members) ? value.bind(of) : value;
    },
  });
}

test('a source whose last tuples are acked before it has sent the ends is not finished', async (t) => {
  const files = await filesWith(t, 'one\ntwo\nthree\n');
  const { fs, asked, release, hold } = holdingStats(files);
  const [task, port] = await startSource(fs);
  port.wake = hold; // called with the first tuples
  port.sender.opened(CONSUMER_EPOCH, 0, CREDIT);
  port.opened();
  await asked; // everything is sent, and the source proves that its file is what it was
  const data = port.sender.take();
  t.is(data?.kind === 'data' && data.block.count, 3);
  port.sender.acked(CONSUMER_EPOCH, 3, CREDIT);
  port.progressed();
  t.is(task.state, 'running', 'its consumers have heard of no end');
  const ended = new Promise<void>((resolve) => {
    port.wake = resolve;
  });
  release();
  await ended;
  t.deepEqual(port.sender.take(), { kind: 'end', lastSeq: 3 });
  t.is(task.state, 'running');
  port.sender.endAcked();
  port.progressed();
  t.is(task.state, 'finished');
  await task.stop();
});

/** More lines than leave in one step, and how many that are. */
const [LINES, STEP] = [20_000, 8192];

test('a source that is to end goes on to what an earlier attempt of it had sent', async (t) => {
  const files = await filesWith(t, 'a line\n'.repeat(LINES));
  const [task, port] = await startSource(files);
  task.drain();
  // The consumer holds two tuples durably, and works on more: from an attempt that read further.
  port.sender.taken(CONSUMER_EPOCH, STEP + 1);
  port.sender.opened(CONSUMER_EPOCH, 2, 16 * CREDIT);
  const ended = endOf(port);
  port.opened();
  t.is(await ended, 2 * STEP, 'the next place, neither before nor at the end of the file');
  t.is(task.state, 'running');
  await task.stop();
});

test('what a consumer had taken in is asked of its present attempt only', (t) => {
  const sender = new ChannelSender({ lastSeq: 5, replayable: true });
  sender.taken(1, 9);
  sender.opened(1, 6, CREDIT);
  t.is(sender.takenSeq, 9);
  sender.taken(2, 8);
  t.is(sender.takenSeq, 9, 'the next attempt has not opened');
  sender.opened(2, 7, CREDIT);
  t.is(sender.takenSeq, 8);
  sender.opened(3, 7, CREDIT);
  t.is(sender.takenSeq, 7);
});

test('a source that is to end while it logs a position does not log an earlier one after it', async (t) => {
  const line = `${'x'.repeat(1023)}\n`;
  const files = await filesWith(t, line.repeat(6 * 1024));
  const { fs, asked, release, hold } = holdingAppends(files);
  const [task, port] = await startSource(fs);
  port.sender.opened(CONSUMER_EPOCH, 0, 64 * CREDIT);
  const sent = new Promise<number>((resolve) => {
    port.wake = () => {
      hold();
      if (port.placedSeq > 4 * 1024) resolve(port.placedSeq);
    };
  });
  port.opened();
  for (let step = port.sender.take(); ; step = port.sender.take()) {
    if (step === null && port.placedSeq > 4 * 1024) break;
    if (step === null) await Promise.race([sent, new Promise(setImmediate)]);
    else if (step.kind === 'data') {
      port.sender.acked(CONSUMER_EPOCH, step.block.firstSeq + step.block.count - 1, 64 * CREDIT);
      port.progressed();
    }
  }
  await asked; // a position is being logged
  task.drain();
  const ended = endOf(port);
  release();
  await ended;
  const lines = (await sourceStates(files)).map(({ position }) => position.line);
  t.true(lines.length >= 2, `${lines}`);
  t.deepEqual(
    lines,
    lines.toSorted((a, b) => a - b),
  );
  await task.stop();
});

test('a followed source that ends in half a line looks for more now and then, not all the time', async (t) => {
  const files = await filesWith(t, 'one\nha');
  let looks = 0;
  const stat = (name: string) => {
    looks += 1;
    return files.stat(name);
  };
  const text = job.replace("'hydfs:in'", "'hydfs:in', follow: true");
  const [task, port] = await startSource(altered(files, { stat }), { text, clock: systemClock });
  port.sender.opened(CONSUMER_EPOCH, 0, CREDIT);
  port.opened();
  await until(() => port.placedSeq === 1, { what: 'the first line' });
  const [before, at] = [looks, systemClock.now()];
  await sleep(systemClock, 500);
  const ms = systemClock.now() - at; // more on a busy machine
  t.true(looks - before < ms / 10, `${looks - before} looks in ${ms} ms`);
  t.is(port.placedSeq, 1);
  await task.stop();
});

/** Resolves with the last number, once the end is offered; blocks are acked as they come. */
function endOf(port: ChannelPort): Promise<number> {
  return new Promise((resolve) => {
    const take = (): void => {
      for (let step = port.sender.take(); step !== null; step = port.sender.take()) {
        if (step.kind === 'end') return resolve(step.lastSeq);
      }
    };
    port.wake = take;
    take();
  });
}

test('an at-least-once source that is stopped after a restart sends first what it had sent', async (t) => {
  const fs = await filesWith(t, 'one\ntwo\nthree\n');
  const text = `${job}exactlyOnce: false\n`;
  const [first, port] = await startSource(fs, { text });
  await new Promise<void>((resolve) => {
    port.wake = resolve; // called with the first tuples, some of which take effect
    port.sender.opened(CONSUMER_EPOCH, 0, CREDIT);
    port.opened();
  });
  await first.stop();

  const [second, again] = await startSource(fs, { text, epoch: 2 });
  second.drain();
  const last = await new Promise<number>((resolve) => {
    again.wake = () => {
      for (let step = again.sender.take(); step !== null; step = again.sender.take()) {
        if (step.kind === 'end') resolve(step.lastSeq);
      }
    };
    again.sender.opened(CONSUMER_EPOCH, 0, CREDIT);
    again.opened();
  });
  t.is(last, 3, 'no record is left out before one that took effect');
  await second.stop();
});
