/** A task's watermark on its way from a report to the user. */
import test from 'ava';
import { describeWatermark, lowestWatermark, watermarkView } from '../../src/leader/watermarks.ts';

const NOON = Date.parse('2026-03-01T12:00:00Z');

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
