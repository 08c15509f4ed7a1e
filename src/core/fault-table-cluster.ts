/** Rows of the table of faults that are about jobs of a cluster; see `fault-table.ts`. */
import type { FaultRow } from './fault-row.ts';

export const clusterFaults = {
  SOURCE_NOT_STORED: {
    domain: 'user',
    exit: 2,
    says: 'the source {name} is not in HyDFS, but {path} is a file here; put it there with `{command}` and run the same command again',
  },
  SOURCE_UNSTORED: {
    domain: 'user',
    exit: 2,
    says: 'the source {name} is not in HyDFS, where a job of a cluster reads; put a local file there with `{command}`, or correct the name',
  },
  SOURCE_REPEATED: {
    domain: 'user',
    exit: 2,
    says: 'the source {name} is given twice, which would give two tuples one id; give each file once',
  },
  PACKAGE_FILE_UNUSABLE: {
    domain: 'user',
    exit: 2,
    says: 'the file {file} that {where} lists under `files` cannot be brought along ({reason}); give files and folders beside the job file',
  },
  PACKAGE_TOO_LARGE: {
    domain: 'user',
    exit: 2,
    says: 'the files that the job brings are too many or too large at {file}: at most {files} files and {mebibytes} MiB; put data into HyDFS and list only what operators need',
  },
  PACKAGE_DAMAGED: {
    domain: 'environment',
    exit: 1,
    says: 'what job {job} brought is damaged: {file}, {problem}; submit the job again',
  },
  PACKAGE_UNWRITABLE: {
    domain: 'environment',
    exit: 1,
    says: 'what job {job} brought cannot be written to {path} ({reason}); free some space on that machine, or stop its node',
  },
  PATH_IN_CLUSTER: {
    domain: 'user',
    exit: 2,
    says: "'{text}' is no HyDFS name ({reason}), and a job of a cluster reads and writes HyDFS only; put a local file there with `rainstorm fs create NAME FILE` and give its NAME",
  },
  VM_UNKNOWN: {
    domain: 'user',
    exit: 2,
    says: 'no node is called {vm}; give one of {vms}',
  },
  PID_UNKNOWN: {
    domain: 'user',
    exit: 2,
    says: 'no task at {vm} has an operator with the process id {pid}, and nothing else is killed; look at `rainstorm tasks`',
  },
  LOG_FILE_MISSING: {
    domain: 'environment',
    exit: 1,
    says: '{vm} has no log file {file} any more; list those that exist with `rainstorm logs JOB`',
  },
  NODES_TOO_OLD: {
    domain: 'user',
    exit: 2,
    says: 'cannot run {name}: it needs features ({features}) that the release on {nodes} lacks, and the leader or the node you connected to is too old to keep tasks off those nodes; upgrade them',
  },
  CLIENT_TOO_OLD: {
    domain: 'user',
    exit: 2,
    says: 'cannot run {name}: it needs features ({features}) that the release of your rainstorm command, or of the node it connected to, lacks; use version {version} for both',
  },
  LEADER_TOO_OLD: {
    domain: 'environment',
    exit: 1,
    says: 'the job cannot continue: {node} now leads the cluster, and its release ({version}) cannot read the job; upgrade that node, then run the same command to resume the job',
  },
  JOB_RAN_ON_OLD_NODES: {
    domain: 'environment',
    exit: 1,
    says: 'its results may be wrong: an older leader placed tasks on {nodes}, whose release ignores features that the job uses ({features}); run the job again with --restart',
  },
  CLUSTER_OTHER: {
    domain: 'environment',
    exit: 3,
    says: '{address} belongs to another cluster than this node, so neither takes part in the other; if one of them was begun by mistake, stop it, remove its data directory and start it with --join',
  },
  CLUSTER_NOT_BEGUN: {
    domain: 'environment',
    exit: 3,
    says: 'no voter has been heard of for {seconds} s, so nothing is decided; if this is a new cluster, start one of its nodes without --join',
  },
  LEADERLESS: {
    domain: 'environment',
    exit: 3,
    says: 'nobody has led the cluster for {seconds} s, so nothing is decided; more than half of its voters ({voters}) must run and reach each other, start those that are missing',
  },
  LEADER_MISSING: {
    domain: 'environment',
    exit: 3,
    says: 'no node answers for the jobs of the cluster at this moment ({reason}); more than half of the voters must be up and reach each other, try again shortly',
  },
} as const satisfies Record<string, FaultRow>;
