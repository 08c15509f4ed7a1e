/** The time limit of checks at submission. */
import { setImmediate } from 'node:timers/promises';
import test from 'ava';
import { withPatience } from '../../../src/connectors/external/patience.ts';
import { reasonOf } from '../../../src/core/index.ts';
import { ManualClock } from '../../transport/helpers/manual-clock.ts';

/** A call that never finishes. `pass` returns its error after some more seconds, or null. */
function hangingCall() {
  const clock = new ManualClock();
  const call = { clock, answer: (): void => undefined, pass };
  let failure: string | null = null;
  withPatience({ url: 'test://server' }, clock, (onAnswer) => {
    call.answer = onAnswer;
    return new Promise(() => undefined);
  }).catch((error: unknown) => {
    failure = reasonOf(error);
  });
  async function pass(seconds: number): Promise<string | null> {
    for (let tenths = 0; tenths < 10 * seconds; tenths++) {
      await setImmediate();
      clock.advance(100);
    }
    await setImmediate();
    return failure;
  }
  return call;
}

test('a silent server is given up after eight seconds, not counting a stall of this process', async (t) => {
  const call = hangingCall();
  call.clock.stall(60_000);
  t.is(await call.pass(7), null);
  t.regex(String(await call.pass(1)), /no answer within 8 s/);
});

test('a server that has answered gets two minutes', async (t) => {
  const call = hangingCall();
  await call.pass(7);
  call.answer();
  t.is(await call.pass(112), null);
  t.regex(String(await call.pass(1)), /it answers, but has not finished within 120 s/);
});

test('a finished call leaves no timer', async (t) => {
  const clock = new ManualClock();
  t.is(await withPatience({ url: 'test://server' }, clock, async () => 5), 5);
  t.is(clock.pending, 0);
});
