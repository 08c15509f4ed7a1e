/** Rows of the table of faults that are about savepoints and stored state; see `fault-table.ts`. */
import type { FaultRow } from './fault-row.ts';

export const savepointFaults = {
  SAVEPOINT_REFUSED: {
    domain: 'user',
    exit: 2,
    says: 'cannot take a savepoint of {name}: {problem}',
  },
  SAVEPOINT_UNWRITABLE: {
    domain: 'user',
    exit: 2,
    says: 'cannot write the savepoint {path}: {reason}',
  },
  SAVEPOINT_UNREADABLE: {
    domain: 'user',
    exit: 2,
    says: 'cannot read the savepoint {path}: {reason}',
  },
  SAVEPOINT_MISMATCH: {
    domain: 'user',
    exit: 2,
    says: 'cannot start {name} from the savepoint: {problem}',
  },
  SAVEPOINT_SOURCE_DIFFERS: {
    domain: 'user',
    exit: 2,
    says: 'cannot start from the savepoint: {source} does not begin with what the job had read; provide a complete copy of that file (a followed log may instead be empty, or have the copy beside it as a rotated file)',
  },
  VERIFY_REFUSED: {
    domain: 'user',
    exit: 2,
    says: 'cannot compare {name} with its source: {problem}',
  },
  SAVEPOINT_UNVERIFIABLE: {
    domain: 'user',
    exit: 2,
    says: 'cannot verify or trace {name}: it started from a savepoint, so its logs do not cover its whole input; use `rainstorm crash-test` to check its code',
  },
  STATE_UNAVAILABLE: {
    domain: 'user',
    exit: 2,
    says: 'cannot show the state of {name}: {problem}',
  },
} as const satisfies Record<string, FaultRow>;
