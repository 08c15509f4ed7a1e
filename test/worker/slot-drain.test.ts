import test from 'ava';
import { SlotDrain } from '../../src/worker/channels/slot-drain.ts';

test('queued input still waits for its state after the producer has switched tables again', (t) => {
  const drain = new SlotDrain(1, 1);
  const versionAt = (lastSeq: number, ended = false): number =>
    drain.versionOf([{ producer: 0, lastSeq, ended }]);
  drain.hear(0, { version: 2, after: 10 });
  t.deepEqual([versionAt(10), versionAt(10, true), versionAt(11)], [1, 2, 2]);
  drain.hear(0, { version: 3, after: 20 });
  t.deepEqual([versionAt(11), versionAt(21)], [2, 3]);
});
