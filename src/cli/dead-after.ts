/** `--dead-after`, which `node` and `up` share. */
import { fault } from '../core/index.ts';
import { parseDuration } from '../job/index.ts';
import { DEAD_AFTER_MS_MAX } from '../membership/index.ts';

/**
 * The option in milliseconds, if it is given. 0 stands for the default.
 * @throws USAGE
 */
export function deadAfterOf(text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  const ms = text === '0' ? 0 : parseDuration(text);
  if (ms !== null && ms <= DEAD_AFTER_MS_MAX) return ms;
  throw fault('USAGE', {
    problem: `--dead-after must be a duration of up to ${DEAD_AFTER_MS_MAX / 1000}s, such as 15s, not ${text}`,
  });
}
