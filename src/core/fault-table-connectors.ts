/** Rows of the table of faults that are about connectors; see `fault-table.ts`. */
import type { FaultRow } from './fault-row.ts';

export const connectorFaults = {
  CONNECTOR_UNAVAILABLE: {
    domain: 'environment',
    exit: 1,
    says: 'cannot reach {url} ({reason}); check the address and that the server is running',
  },
  CONNECTOR_FAILED: {
    domain: 'user',
    exit: 1,
    says: 'cannot use {url}: {problem}',
  },
  CONNECTOR_INVALID: {
    domain: 'user',
    exit: 2,
    says: 'cannot use {url}: {problem}',
  },
  CONNECTOR_NODE_TOO_OLD: {
    domain: 'environment',
    exit: 1,
    says: 'the {connector} connector needs Node.js {needed}, and this is {version}; upgrade Node.js, or use the RainStorm executable, which includes it',
  },
  SECRET_MISSING: {
    domain: 'user',
    exit: 2,
    says: 'cannot read the secret in {where} ({reason}); provide it on every node that runs the job',
  },
} as const satisfies Record<string, FaultRow>;
