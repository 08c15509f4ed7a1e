/**
 * The table of every fault this program reports to a person.
 *
 * A row is one sentence that says what, where and what to do. `{name}` marks a parameter; the
 * parameters of a row are checked by the compiler. Domains: `user` (the input or the command is
 * wrong), `environment` (disk, network, another process), `internal` (the program refused its own
 * state). Exit codes: 1 the job failed, 2 usage, 3 the cluster or data directory cannot be reached.
 */
import type { FaultRow } from './fault-row.ts';
import { clusterFaults } from './fault-table-cluster.ts';
import { fileFaults } from './fault-table-files.ts';
import { operatorFaults } from './fault-table-operators.ts';
import { pageFaults } from './fault-table-page.ts';
import { provisionFaults } from './fault-table-provision.ts';
import { resultFaults } from './fault-table-results.ts';
import { sourceFaults } from './fault-table-sources.ts';
import { stageFaults } from './fault-table-stages.ts';

export const faultTable = {
  ...clusterFaults,
  ...fileFaults,
  ...operatorFaults,
  ...pageFaults,
  ...provisionFaults,
  ...sourceFaults,
  ...resultFaults,
  ...stageFaults,
  // jobs and their destinations
  JOB_FILE_UNREADABLE: {
    domain: 'user',
    exit: 2,
    says: 'the job file {path} cannot be read ({reason}); check the path',
  },
  JOB_FAILED: {
    domain: 'user',
    exit: 1,
    says: 'the job {name} failed: {reason}',
  },
  JOB_AT_WORK: {
    domain: 'user',
    exit: 3,
    says: 'the job {name} ({job}) is running in another process; wait for its end, or stop it with `rainstorm stop {job}`',
  },
  JOB_NAME_AT_WORK: {
    domain: 'user',
    exit: 3,
    says: 'the job {name} ({job}) is running in another process; wait for its end, stop it with `rainstorm stop {job}`, or run this one beside it under another name with --name',
  },
  JOB_UNFINISHED: {
    domain: 'user',
    exit: 2,
    says: 'a job named {name} ({job}) with other settings is unfinished; run its own command again to resume it, give it up and begin anew with --restart, or run this one under another name with --name',
  },
  NODE_NOT_RUNNING: {
    domain: 'user',
    exit: 3,
    says: 'no node runs on the data directory {dir}; start one with `rainstorm node`, or give its directory with --data',
  },
  VOTER_UNKNOWN: {
    domain: 'user',
    exit: 2,
    says: '{address} is not a voter; the voters are {voters}, give one of them',
  },
  NODE_NOT_CLOSED: {
    domain: 'environment',
    exit: 1,
    says: 'the node did not close cleanly ({reason}); what it had acknowledged is safe, check the disk and start it again',
  },
  // sources and tasks
  SOURCE_MISSING: {
    domain: 'user',
    exit: 2,
    says: 'the source {source} does not exist; check the path, or write hydfs:NAME for a file in HyDFS',
  },
  SOURCE_NO_MATCH: {
    domain: 'user',
    exit: 2,
    says: 'no file matches {source}; check the pattern, which is read from the folder of the job file',
  },
  SOURCE_FOLDER_EMPTY: {
    domain: 'user',
    exit: 2,
    says: 'the folder {source} has no files; put some there, or write {source}/** for those of the folders in it',
  },
  SOURCE_UNREADABLE: {
    domain: 'user',
    exit: 2,
    says: 'the source {source} cannot be read ({reason}); give a readable regular file',
  },
  SOURCE_CHANGED: {
    domain: 'user',
    exit: 1,
    says: 'the source {source} changed while the job was reading it: {how}; put the original back, with its modification time, and run the same command again, or begin anew with --restart',
  },
  SOURCE_LINE_TOO_LONG: {
    domain: 'user',
    exit: 1,
    says: 'the line {tuple} is longer than 16 MiB; split it before the job reads it',
  },
  TUPLE_HAS_NEWLINE: {
    domain: 'user',
    exit: 1,
    says: 'the tuple {tuple} has a newline in its key or value, which the lines protocol of {task} cannot carry; rename the source',
  },
  CHANNEL_FORGOTTEN: {
    domain: 'environment',
    exit: 1,
    says: 'the next task holds {consumed} of the {acked} tuples that it had acknowledged, so its log or the destination was removed; put it back, or run the job anew with --restart',
  },
  CHANNEL_DIVERGED: {
    domain: 'internal',
    exit: 1,
    says: 'a channel has consumed up to tuple {consumed}, but its producer knows only {produced}: a log was lost or replaced; run the job anew with --restart, and report this',
  },
  TASK_BROKEN: {
    domain: 'internal',
    exit: 1,
    says: 'the task {task} stopped on an internal error ({reason}); run the same command again to resume, and report this',
  },
  // usage and job files
  INTERRUPTED: {
    domain: 'user',
    exit: 1,
    says: '{doing} was interrupted and left nothing behind; run the same command again',
  },
  USAGE: { domain: 'user', exit: 2, says: '{problem}; see `rainstorm --help`' },
  JOB_FILE_INVALID: {
    domain: 'user',
    exit: 2,
    says: 'correct the job file {path} and run it again: {problems}',
  },
  JOB_SPEC_INVALID: {
    domain: 'internal',
    exit: 1,
    says: 'a stored job description cannot be read ({problems}); it was written by another version, run the job again under another destination',
  },
  ARGUMENTS_INVALID: {
    domain: 'user',
    exit: 2,
    says: '{problems}\nthe form is: rainstorm {form}',
  },
  LOCATION_INVALID: {
    domain: 'user',
    exit: 2,
    says: "the file name '{text}' cannot be used: {reason}",
  },
  // data directory and disk
  DISK_FULL: {
    domain: 'environment',
    exit: 1,
    says: 'no space left while writing {path}; free some space and run the same command again, nothing acknowledged is lost',
  },
  DISK_FAILED: {
    domain: 'environment',
    exit: 1,
    says: 'the disk failed while {doing} {path} ({reason}); this copy is not trusted any more, check the disk and run the same command again',
  },
  // network
  ADDRESS_INVALID: {
    domain: 'user',
    exit: 2,
    says: "the address '{address}' cannot be used: {reason}; write host:port or unix:/path",
  },
  PORT_IN_USE: {
    domain: 'user',
    exit: 3,
    says: 'the address {address} is in use by another process; stop that process or give another port',
  },
  LISTEN_FAILED: {
    domain: 'environment',
    exit: 3,
    says: 'cannot listen on {address} ({reason}); give an address of this machine that this user may use',
  },
  KEY_REQUIRED: {
    domain: 'user',
    exit: 2,
    says: 'refusing to listen on {address}, which other machines can reach, without a cluster key; give --key-file or a loopback address',
  },
  KEY_FILE_UNREADABLE: {
    domain: 'user',
    exit: 2,
    says: 'the key file {path} cannot be read ({reason}); check the path, or make a key with `rainstorm keygen {path}`',
  },
  KEY_FILE_EXPOSED: {
    domain: 'user',
    exit: 2,
    says: 'the key file {path} is not private ({reason}); let only the user who runs this read it: `chown {user} {path}; chmod 600 {path}`',
  },
  KEY_FILE_INVALID: {
    domain: 'user',
    exit: 2,
    says: 'the key file {path} holds no cluster key ({reason}); write one or two keys of 64 hexadecimal digits, each on a line of its own, as `rainstorm keygen` does',
  },
  KEY_FILE_EXISTS: {
    domain: 'user',
    exit: 2,
    says: 'the key file {path} exists already and a key is never replaced; give another path',
  },
  KEY_FILE_UNWRITABLE: {
    domain: 'user',
    exit: 2,
    says: 'the key file {path} cannot be written ({reason}); give a path in a folder that you can write to',
  },
  KEY_WRONG: {
    domain: 'user',
    exit: 3,
    says: 'wrong key: {address} belongs to a cluster that does not know the key {key}; give the --key-file of that cluster',
  },
  PEER_FOREIGN: {
    domain: 'environment',
    exit: 3,
    says: 'what answers at {address} is not a RainStorm node like this one ({reason}); check the address, and that both have a --key-file or neither',
  },
  PEER_UNREACHABLE: {
    domain: 'environment',
    exit: 3,
    says: 'cannot reach {address} ({reason}); check that a node runs there and that the network lets it answer',
  },
  PEER_LOST: {
    domain: 'environment',
    exit: 3,
    says: 'the connection to {peer} broke ({reason}); check that the node still runs',
  },
  PEER_SILENT: {
    domain: 'environment',
    exit: 3,
    says: '{peer} has not answered for {seconds} s and is taken for dead; check that the node runs and is not stopped or overloaded',
  },
  PEER_SLOW: {
    domain: 'environment',
    exit: 3,
    says: '{peer} has left {bytes} bytes unread and its connection was closed; check that the node is not overloaded',
  },
  PEER_CLOSED: {
    domain: 'environment',
    exit: 3,
    says: '{peer} closed the connection: {reason}',
  },
  PROTOCOL_VERSION: {
    domain: 'environment',
    exit: 3,
    says: '{peer} speaks the protocol versions {theirs} and {node} speaks {ours}; run the same release of rainstorm on both',
  },
  WIRE_INVALID: {
    domain: 'internal',
    exit: 3,
    says: 'a message breaks the protocol: {problem}; run the same release of rainstorm on every node',
  },
  REQUEST_UNKNOWN: {
    domain: 'internal',
    exit: 3,
    says: 'there is no request named {method} here; run the same release of rainstorm on every node',
  },
  REQUEST_INVALID: {
    domain: 'internal',
    exit: 2,
    says: 'the request {method} is not valid ({problem}); correct it or run the same release of rainstorm on every node',
  },
  REQUESTS_TOO_MANY: {
    domain: 'environment',
    exit: 3,
    says: '{peer} has {count} unanswered requests, which is the limit; try again later',
  },
  ADDRESS_OF_NOBODY: {
    domain: 'user',
    exit: 2,
    says: 'others cannot reach this node at {address}; give --advertise HOST:PORT with the address that they use',
  },
  SEEDS_SILENT: {
    domain: 'environment',
    exit: 3,
    says: 'no seed ({seeds}) has answered yet (requests to join: {tries}); check that a node runs there with the same key and that the network lets datagrams through, asking goes on',
  },
  DATAGRAM_KEY_UNKNOWN: {
    domain: 'environment',
    exit: 3,
    says: 'datagrams from {address} are not sealed with the key of this cluster and are dropped; give that node the same --key-file',
  },
  CLOCK_DIFFERS: {
    domain: 'environment',
    exit: 3,
    says: 'the clock of {address} and the one here are {seconds} s apart, too much for nodes of one cluster; set both clocks right',
  },
  REMOTE_FAILED: {
    domain: 'environment',
    exit: 1,
    says: '{peer} reports {code}: {reason}',
  },
  LOG_CORRUPT: {
    domain: 'environment',
    exit: 1,
    says: 'the log {path} is damaged at byte {offset}: {reason}; nothing was cut off, restore the file from a copy or remove what it belongs to',
  },
  LOG_TRIMMED: {
    domain: 'internal',
    exit: 1,
    says: 'entry {index} of the log {path} was trimmed, its first entry is {first}; read from there',
  },
  LOG_CLOSED: {
    domain: 'internal',
    exit: 1,
    says: 'the log {path} is closed; open it again before appending to it',
  },
  ENTRY_TOO_LARGE: {
    domain: 'user',
    exit: 1,
    says: 'an entry of {bytes} bytes is too large for the log {path}, which takes {most} at most; nothing of it was written; give it in smaller pieces',
  },
  // control log and jobs
  CONTROL_LOG_INVALID: {
    domain: 'environment',
    exit: 3,
    says: 'the control log in {dir} cannot be read ({reason}); it is damaged or of another version, start with another data directory',
  },
  CONTROL_UNAVAILABLE: {
    domain: 'environment',
    exit: 3,
    says: 'the control log takes no decisions here ({reason}); run the command again on the node that leads',
  },
  JOB_UNKNOWN: {
    domain: 'user',
    exit: 2,
    says: 'there is no job {job}; `rainstorm jobs` lists those that exist',
  },
  JOB_NAME_TAKEN: {
    domain: 'user',
    exit: 2,
    says: 'a job named {name} is not finished yet ({job}); resume it, stop it, or give this one another name',
  },
  JOB_EXISTS: {
    domain: 'user',
    exit: 2,
    says: 'the job id {job} has been used; submit under another id',
  },
  JOB_CHANGED: {
    domain: 'user',
    exit: 2,
    says: 'job {job} was started from another description than the one given; resume it with its own, or stop it first',
  },
  JOB_STATE_REFUSED: {
    domain: 'user',
    exit: 2,
    says: 'job {job} is {state} and cannot be {wish}; `rainstorm jobs` shows where every job stands',
  },
  JOB_NOT_ENDED: {
    domain: 'user',
    exit: 2,
    says: 'job {name} ({job}) is {state} and needs its files; stop it first with `rainstorm stop {job}`',
  },
  JOB_NOT_EXPORTED: {
    domain: 'user',
    exit: 2,
    says: 'the results of job {name} ({job}) are not complete at their destination; run its command again, which completes them',
  },
  JOB_CLEANED: {
    domain: 'user',
    exit: 2,
    says: 'the logs of job {name} ({job}) have been removed, so nothing can be verified or traced; `retention` in a job file says how long they are kept',
  },
  TUPLE_UNKNOWN: {
    domain: 'user',
    exit: 2,
    says: 'no source of job {name} has the tuple {tuple}; give a source and the number of a record, from 0, such as in.txt:17',
  },
  // HyDFS
  FILE_EXISTS: {
    domain: 'user',
    exit: 1,
    says: 'the file {name} exists already; choose another name or remove it first',
  },
  FILE_MISSING: {
    domain: 'user',
    exit: 1,
    says: 'there is no file {name}; create it first, or list the files with `rainstorm fs ls`',
  },
  FILE_TRIMMED: {
    domain: 'internal',
    exit: 1,
    says: 'byte {from} of {name} was trimmed, the file now begins at byte {trimmedTo}; read from there',
  },
  INVALID_NAME: {
    domain: 'user',
    exit: 2,
    says: 'the file name {name} is not valid: {problem}; use 1 to 255 bytes of UTF-8 in parts separated by single slashes',
  },
  WRITER_GAP: {
    domain: 'internal',
    exit: 1,
    says: 'writer {writer} of {name} appended number {seq}, but number {expected} comes next; open the writer again to learn where it stands',
  },
  WRITER_NOT_OPEN: {
    domain: 'internal',
    exit: 1,
    says: 'writer {writer} appended to {name} with epoch {epoch}, which was never opened (the newest is {newest}); open the writer first',
  },
  FENCED: {
    domain: 'internal',
    exit: 1,
    says: 'writer {writer} of {name} has epoch {epoch}, but epoch {newest} has taken over',
  },
  STORE_ID_INVALID: {
    domain: 'environment',
    exit: 3,
    says: '{path} does not hold the id of a store; put back the one that it had, or move the files beside it away and let this node begin with an empty store',
  },
  NOT_PRIMARY: {
    domain: 'environment',
    exit: 3,
    says: 'this node is not the primary of ring point {point} (configuration {version}); ask the node that the newest configuration names',
  },
  REPLICA_NOT_READY: {
    domain: 'environment',
    exit: 3,
    says: '{name} cannot be served at this moment ({reason}); wait, clients ask again by themselves for a while',
  },
  // blocks and log records
  BLOCK_INVALID: {
    domain: 'internal',
    exit: 1,
    says: 'a block of tuples is damaged and was refused ({problem}); run `rainstorm verify` on the job to find the log it came from',
  },
  RECORD_INVALID: {
    domain: 'internal',
    exit: 1,
    says: 'a record of a task log is damaged and was refused ({problem}); run `rainstorm verify` on the job to find the log it came from',
  },
  ...operatorFaults,
} as const satisfies Record<string, FaultRow>;
