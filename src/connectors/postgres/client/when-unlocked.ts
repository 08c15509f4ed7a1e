/** Reading a view's definition gives way to locks, as to that of a scheduled REFRESH. A command waits for it. */
import { ViewProblem } from '../../../views/index.ts';
import { failed } from '../../external/errors.ts';
import { serverError } from './connection-errors.ts';
import type { PostgresContext } from './connection-options.ts';

const LOCK_NOT_AVAILABLE = '55P03';
/** A submission gives up on a check after two minutes. */
const WAIT_MS = 90_000;

/** Repeats `read`, which must set a `lock_timeout`, until it has got its locks. @throws CONNECTOR_FAILED */
export async function whenUnlocked<T>(
  context: PostgresContext,
  read: () => Promise<T>,
): Promise<T> {
  const deadline = context.clock.now() + WAIT_MS;
  while (context.clock.now() < deadline) {
    try {
      return await read();
    } catch (error) {
      if (error instanceof ViewProblem) throw failed(context, error.message, error);
      if (serverError(error)?.code !== LOCK_NOT_AVAILABLE) throw error;
    }
  }
  const problem = `the view or one of its tables has been locked for ${WAIT_MS / 1000} s`;
  throw failed(context, `${problem}; try again once the REFRESH or the migration has ended`);
}
