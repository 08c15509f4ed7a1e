import test from 'ava';
import { BatchSession } from '../../../src/operator/batch/batch-session.ts';
import { FrameReader } from '../../../src/operator/batch/frames.ts';

test('a process that may be kept gets no request for a snapshot after its end', async (t) => {
  const frames = new FrameReader();
  const kinds: unknown[] = [];
  const write = (head: Buffer): void => {
    for (const frame of frames.push(head)) kinds.push(frame.head.kind);
  };
  const session = new BatchSession({ write } as never, { mayKeep: true } as never);
  void session.states(false);
  session.endInput();
  const late = session.states(false);
  t.deepEqual(kinds, ['snapshot', 'end']);
  t.is(await late, null);
});
