/** For tests whose followed jobs run in the test's own process. */
import type { ExecutionContext } from 'ava';
import type { Place, Running } from '../../e2e/helpers/place.ts';
import { testUnless } from '../../helpers/skip.ts';
import { postgresMissing } from './server.ts';

/** Concurrent jobs would share one event loop, and each wait's deadline would cover the work of all. */
export function serialTest(title: string, body: (t: ExecutionContext) => Promise<void>): void {
  testUnless(postgresMissing, title, body, { isSerial: true });
}

/** The run ends with the test, which shows its messages on failure. */
export function followedRun(t: ExecutionContext, place: Place, words: readonly string[]): Running {
  const running = place.start(words);
  t.teardown(async () => {
    if (!t.passed) t.log(running.stderr());
    running.interrupt();
    await running.ended;
  });
  return running;
}
