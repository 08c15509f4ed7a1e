import test from 'ava';
import type { WalOutput } from '../../src/kernels/index.ts';
import type { ChannelPort } from '../../src/worker/channels/output-port.ts';
import { Unacked } from '../../src/worker/channels/unacked.ts';
import { Rest } from '../../src/worker/sources/rest.ts';
import { RestGate } from '../../src/worker/sources/rest-gate.ts';
import { Backlog } from '../../src/worker/tasks/backlog.ts';
import { ManualClock } from '../leader/helpers/manual-clock.ts';

const FEW = { bytes: 100 };

/** Its source has caught up, and has sent one change at time 0. */
function resting(freshnessMs: number): Rest {
  const rest = new Rest();
  rest.freshnessMs = freshnessMs;
  rest.received(0, 0);
  rest.ranDry(true);
  rest.sent(0);
  rest.ranDry(true);
  return rest;
}

test('a change waits only if another was sent within the freshness', (t) => {
  t.is(resting(10_000).leftMs(1000, FEW), 8500);
  t.is(resting(10_000).leftMs(10_000, FEW), 0);
  t.is(resting(0).leftMs(0, FEW), 0);
});

test('a rest leaves time for the slowest recent flush and for the sink', (t) => {
  const rest = resting(10_000);
  for (const ms of [200, 800, 100]) rest.acknowledged(ms);
  rest.onwardMs = 1200;
  t.is(rest.leftMs(0, FEW), 7000);
  for (let i = 0; i < 5; i++) rest.acknowledged(400);
  t.is(rest.leftMs(0, FEW), 7500);
  rest.onwardMs = 9000;
  t.is(rest.leftMs(0, FEW), 0);
});

test('a change that is older than the rest ends it sooner', (t) => {
  t.is(resting(10_000).leftMs(0, { ...FEW, since: -4000 }), 5500);
});

test('changes that have waited in the source do not wait again once they have been read', (t) => {
  const clock = new ManualClock();
  const deliveredAt: number[] = [];
  const gate: RestGate = new RestGate({
    clock,
    source: { bytesRead: 0 },
    ports: new Map([[0, { placedSeq: 0, ackedSeq: 0 } as ChannelPort]]),
    hasTicks: false,
    deliver: () => deliveredAt.push(clock.now()),
    due: () => gate.progressed(false),
  });
  gate.rest.freshnessMs = 10_000;
  const read = (firstSeq: number, ageMs: number): void => {
    gate.rest.ranDry(true);
    const output: WalOutput = { consumer: 0, firstSeq, count: 1, block: Buffer.alloc(64) };
    gate.pass([output]);
    gate.passedRecordsOf(clock.wall() - ageMs);
  };
  read(1, 0);
  read(2, 10_000);
  read(3, 0);
  clock.advance(10_000);
  t.deepEqual(deliveredAt, [0, 0, 9500]);
});

test('the input that a source has at its start begins no rest', (t) => {
  const rest = new Rest();
  rest.freshnessMs = 10_000;
  rest.ranDry(false);
  rest.sent(0);
  rest.ranDry(true);
  t.is(rest.leftMs(1, FEW), 0);
});

test('a burst ends a rest, and its last records do not wait', (t) => {
  const rest = resting(10_000);
  rest.received(300_000, 100);
  t.is(rest.leftMs(100, FEW), 0);
  rest.sent(100);
  rest.ranDry(true);
  t.is(rest.leftMs(200, FEW), 0);
});

test('the same bytes in a trickle end a rest only once a megabyte is waiting', (t) => {
  const rest = resting(10_000);
  for (let ms = 100; ms <= 3000; ms += 100) rest.received(100 * ms, ms);
  t.is(rest.leftMs(3000, { bytes: 300_000 }), 6500);
  t.is(rest.leftMs(3000, { bytes: 2 ** 20 }), 0);
});

test('a long backlog is never reported as younger than it is', (t) => {
  const port = { placedSeq: 0, ackedSeq: 0 };
  const [unacked, backlog] = [new Unacked([port]), new Backlog()];
  for (port.placedSeq = 1; port.placedSeq <= 5000; port.placedSeq++) {
    unacked.add(port.placedSeq);
    backlog.reached(port.placedSeq, port.placedSeq);
  }
  for (port.ackedSeq = 0; port.ackedSeq < 5000; port.ackedSeq += 499) {
    unacked.takeAcked();
    t.true((unacked.oldest ?? Number.NaN) <= port.ackedSeq + 1);
    t.true((backlog.oldestAfter(port.ackedSeq) ?? Number.NaN) <= port.ackedSeq + 1);
  }
  unacked.takeAcked();
  t.deepEqual([unacked.oldest, backlog.oldestAfter(5000)], [null, null]);
});
