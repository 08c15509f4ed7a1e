import test from 'ava';
import { InputGathering } from '../../src/worker/tasks/input-gathering.ts';
import { ManualClock } from '../leader/helpers/manual-clock.ts';

const WAIT_MS = 100;
const CREDIT = 256 * 1024;
const STEADY = [1000, 1000, 1000, 1000];

/** After batches of two blocks with so many records each. */
function gatheringAfter(blockSizes: readonly number[]) {
  const clock = new ManualClock();
  let resumed = 0;
  const gathering = new InputGathering(clock, () => {
    resumed += 1;
  });
  for (const size of blockSizes) gathering.taken({ tuples: 2 * size, blocks: [{}, {}] }, WAIT_MS);
  const holds = ({ tuples = 1, bytes = 1, tuplesMax = 50_000, awaitsRound = false } = {}) =>
    gathering.holds({ queued: { tuples, bytes }, credit: CREDIT, awaitsRound }, tuplesMax);
  return { clock, holds, resumed: () => resumed };
}

test('a steady flow of large blocks collects, and is taken when the time is over', (t) => {
  const { clock, holds, resumed } = gatheringAfter([...STEADY, ...STEADY]);
  clock.advance(WAIT_MS - 1);
  t.deepEqual([holds(), resumed()], [true, 0]);
  clock.advance(1);
  t.deepEqual([holds(), resumed()], [false, 1]);
});

test('a quiet stream, a burst, and the input after a backlog never wait', (t) => {
  for (const sizes of [new Array(20).fill(100), [5, 1000, 1000, 1000], [...STEADY, 5]])
    t.false(gatheringAfter(sizes).holds(), `${sizes}`);
});

test('input that nearly fills a batch, or half of a credit, does not wait', (t) => {
  const { holds } = gatheringAfter(STEADY);
  t.true(holds({ tuples: 5000, bytes: CREDIT / 4 }));
  t.false(holds({ tuples: 7000 }));
  t.false(holds({ tuples: 90, tuplesMax: 100 }));
  t.false(holds({ bytes: CREDIT / 2 }));
});

test('a steady flow waits for the rest of a round, until nothing more arrives for a second', (t) => {
  const { clock, holds, resumed } = gatheringAfter(STEADY);
  for (const tuples of [1000, 4000, 7000]) {
    t.true(holds({ tuples, bytes: CREDIT, awaitsRound: true }));
    clock.advance(999);
  }
  t.deepEqual([holds({ tuples: 7000, awaitsRound: true }), resumed()], [true, 1]);
  clock.advance(1);
  t.deepEqual([holds({ tuples: 7000, awaitsRound: true }), resumed()], [false, 2]);
});

test('neither a full batch nor a quiet stream waits for a round', (t) => {
  t.false(gatheringAfter(STEADY).holds({ tuples: 100, tuplesMax: 100, awaitsRound: true }));
  t.false(gatheringAfter([5, 5, 5, 5]).holds({ awaitsRound: true }));
});
