/** Rows of the table of faults that are about a data directory or files of a cluster; see `fault-table.ts`. */
import type { FaultRow } from './fault-row.ts';

export const fileFaults = {
  OPEN_FILES_EXHAUSTED: {
    domain: 'environment',
    exit: 1,
    says: 'this process has too many open files to go on {doing} {path}; raise the limit with `ulimit -n` and run the same command again',
  },
  // the data directory
  DATA_DIR_LOCKED: {
    domain: 'user',
    exit: 3,
    says: 'the data directory {dir} is in use by process {pid}; stop that process or give another --data',
  },
  DATA_DIR_UNSURE: {
    domain: 'user',
    exit: 3,
    says: 'the data directory {dir} was last used by process {pid} of an older release, perhaps on another machine; when that process has ended, delete {path} and run the same command again',
  },
  DATA_DIR_LOST: {
    domain: 'environment',
    exit: 3,
    says: 'another process has taken the data directory {dir} while this one was paused or could not reach it; nothing more is written here, look at `rainstorm jobs` there',
  },
  DATA_FORMAT_NEWER: {
    domain: 'user',
    exit: 3,
    says: 'the data directory {dir} was written in {theirs}, and this program reads up to {ours}; use that release or a newer one, nothing was changed',
  },
  CONTROL_DAMAGED: {
    domain: 'environment',
    exit: 1,
    says: 'the record of jobs in {dir} is damaged ({reason}) and was left as it is; rename that folder, then `rainstorm fs ls` and `rainstorm fs get` give all files that can be read, outputs of jobs too, and jobs begin anew',
  },
  DATA_DIR_UNUSABLE: {
    domain: 'environment',
    exit: 3,
    says: 'the data directory {dir} cannot be used ({reason}); make it a directory this user may read and write, or give another --data',
  },
  DATA_DIR_MISSING: {
    domain: 'user',
    exit: 3,
    says: 'there is no data directory {dir}; give the one of your job with --data',
  },
  REPLICA_UNKNOWN: {
    domain: 'user',
    exit: 2,
    says: '{address} holds no replica of {name}; its replicas are at {replicas}, give one of them',
  },
  PATTERN_UNUSABLE: {
    domain: 'user',
    exit: 2,
    says: 'lines cannot be matched with {pattern} ({reason}); give a simpler regular expression',
  },
  CLUSTER_NEEDED: {
    domain: 'user',
    exit: 2,
    says: '{what} is a matter of a cluster, and this data directory is that of one process; give --cluster, or with --data the directory of a `rainstorm node`',
  },
  FILE_REMADE: {
    domain: 'user',
    exit: 1,
    says: '{name} is not the file that {writer} was writing: somebody has removed it and made it anew; run the job anew with --restart, or give it another destination',
  },
  APPEND_UNSURE: {
    domain: 'environment',
    exit: 3,
    says: 'nobody can say whether {name} has got all of what was appended ({reason}); look at its end before you append that again',
  },
  FILES_UNREACHABLE: {
    domain: 'environment',
    exit: 3,
    says: '{name} could not be reached for {seconds} s ({reason}); see with `rainstorm members` whether the nodes that hold it run, and try again',
  },
} as const satisfies Record<string, FaultRow>;
