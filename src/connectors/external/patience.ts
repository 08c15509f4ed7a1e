/**
 * The time limit of a call to a connector outside of a task, such as a check at submission.
 *
 * 1. A server that never answers is given up soon, because its address is probably wrong.
 * 2. Once it has answered, it is only slow. A check takes dozens of requests, and each has the connector's own timeout.
 * 3. Time is counted in ticks, so that a stall of this process is not blamed on the server.
 */
import { type Clock, sleep } from '../../core/index.ts';
import { timedOut, unavailable } from './errors.ts';

/** All checks run at once, so a submission with a wrong address fails within ten seconds. */
const FIRST_ANSWER_MS = 8000;
const CALL_MS = 120_000;
const TICK_MS = 100;

/** The result of `call`, which reports each answer of the server. @throws CONNECTOR_UNAVAILABLE if it is late */
export async function withPatience<T>(
  endpoint: { readonly url: string },
  clock: Clock,
  call: (onAnswer: () => void) => Promise<T>,
): Promise<T> {
  let hasAnswered = false;
  const over = new AbortController();
  const giveUp = async (): Promise<never> => {
    const limitMs = (): number => (hasAnswered ? CALL_MS : FIRST_ANSWER_MS);
    for (let ms = 0; ms < limitMs() && !over.signal.aborted; ms += TICK_MS)
      await sleep(clock, TICK_MS, over.signal);
    throw hasAnswered
      ? timedOut(endpoint, `it answers, but has not finished within ${CALL_MS / 1000} s`)
      : unavailable(endpoint, `no answer within ${FIRST_ANSWER_MS / 1000} s`);
  };
  const onAnswer = (): void => {
    hasAnswered = true;
  };
  try {
    return await Promise.race([call(onAnswer), giveUp()]);
  } finally {
    over.abort();
  }
}
