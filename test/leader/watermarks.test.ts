/** A task's watermark on its way from a report to the user. */
import test from 'ava';
import { describeWatermark, lowestWatermark, watermarkView } from '../../src/leader/watermarks.ts';
import { splitWatermark, withWatermark } from '../../src/wire/index.ts';

const NOON = Date.parse('2026-03-01T12:00:00Z');

test('a watermark travels among the counts and is taken out again', (t) => {
  const counts = { in: 3, 'watermark.in': 2 };
  for (const watermark of [null, { at: null, heldBy: 'a' }, { at: -5, heldBy: 'my "log".txt' }]) {
    t.deepEqual(splitWatermark(withWatermark(counts, watermark)), { counts, watermark });
  }
});

test('the lowest watermark is shown, and a missing one is the lowest', (t) => {
  const view = (heldBy: string, secondsAgo: number | null) =>
    watermarkView(
      { heldBy, at: secondsAgo === null ? null : (NOON - secondsAgo * 1000) * 1000 },
      NOON,
    );
  const shown = (...all: ReturnType<typeof view>[]): string | undefined => {
    const { watermark } = lowestWatermark([null, ...all]);
    return watermark && describeWatermark(watermark);
  };
  t.is(shown(), undefined);
  t.is(
    shown(view('a', 1), view('b', 5), view('c', -9)),
    'watermark 2026-03-01T11:59:55Z (5 s behind), held back by b',
  );
  t.is(
    shown(view('a', 1), view('b', null)),
    'no watermark yet, waiting for b (if it stays silent, see skip_idle)',
  );
});
