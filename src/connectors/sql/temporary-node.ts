import type { ConnectorContext } from '../connector.ts';

/**
 * Whether plain Python has started this node for one job (`operators/rainstorm/hosts/relay.py`). It knows no earlier
 * run, so only the rows of a table show that a load may be repeated.
 */
export function isTemporaryNode(env: ConnectorContext<unknown, unknown>['env']): boolean {
  return env.RAINSTORM_TEMPORARY === '1';
}
