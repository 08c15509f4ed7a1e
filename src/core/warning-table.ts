/**
 * The table of every warning that the user can see.
 *
 * A warning never reports a wrong or missing result. Such a case gets the right result, a dead letter or an error
 * instead, and an option that the user has written needs no warning. So each row has one of these kinds:
 *
 * - `speed`: the job runs slower than it could;
 * - `cost`: it needs more memory, disk space or connections, or leaves something to clean up;
 * - `delay`: a result comes later than the user may expect, or the job waits for something;
 * - `server`: a fact about a machine, a node or another system, which its administrator should know.
 *
 * As in the fault table, `{name}` marks a parameter. `Logger.warn` is not covered: it is a level of a node's log.
 */
import type { WarningRow } from './warning-row.ts';
import { pythonWarnings } from './warning-table-python.ts';

export const warningTable = {
  ONE_READER: {
    kind: 'speed',
    says: 'the first task of {name} still gets all records, because a step keeps state in its own variables',
  },
  VIEW_MOVED_TO_SERVER: {
    kind: 'speed',
    says: 'the view {schema}.{name} is now refreshed by the server, because the engine cannot maintain it: {reason}',
  },
  FRESHNESS_UNUSED: {
    kind: 'cost',
    says: 'the job processes each change at once despite its freshness of {freshness}, because {cause}; the freshness only sets the limit for its lag',
  },
  NOT_RELEASED: {
    kind: 'cost',
    says: 'what the job kept at {url} under the id {id} was not removed: {reason}',
  },
  TABLE_COPIED_AGAIN: {
    kind: 'cost',
    says: '{url}: {cause}, so the table is copied again',
  },
  JOB_STAYS_SUSPENDED: {
    kind: 'delay',
    says: 'the job is suspended; repeat its `rainstorm run` command to resume it',
  },
  EDIT_NOT_APPLIED_YET: {
    kind: 'delay',
    says: 'the job keeps running the old version of {scripts}; switch to the new one with `{command}`',
  },
  TOTALS_AWAIT_STOP: {
    kind: 'delay',
    says: "{name} emits its totals only when its input ends, and a followed source ends only with `rainstorm stop`; for results while the job runs, use emit='each', emit='10s' or a window, and end a table's URL with ?keep=last&keyBy=KEY to keep only the latest total of each key",
  },
  NO_TOPIC_YET: {
    kind: 'delay',
    says: 'no topic matches {pattern}, which is a glob pattern and not a regular expression; the job waits for one',
  },
  SEPARATE_COMMITS: {
    kind: 'delay',
    says: 'the tables of one database do not all commit together, so a reader may find a source transaction in only some of them: {reasons}',
  },
  PARTIAL_TRANSACTION: {
    kind: 'delay',
    says: '{url} has received only a part of a source transaction at once, because {why}',
  },
  LOOKUP_WAITS: {
    kind: 'delay',
    says: 'rows wait for lookup() while {file} is unavailable, and until its backlog has been read',
  },
  CLOCK_STANDS_STILL: {
    kind: 'delay',
    says: 'now() stands still while {file} is unavailable, and until its backlog has been read',
  },
  QUERY_NOT_REBUILT: {
    kind: 'delay',
    says: 'the query was not rebuilt: {reason}',
  },
  VIEW_STALE: {
    kind: 'delay',
    says: '{table} is stale, and keeps its last rows until the view {view} can be refreshed again: {problem}',
  },
  WRITERS_UNKNOWN: {
    kind: 'delay',
    says: 'the last line of {path} has no line end, and waits, because lsof could not list the processes that write the file; append a line end, or install lsof',
  },
  LAST_LINE_INCOMPLETE: {
    kind: 'delay',
    says: 'the last line of {path} has no line end, and waits until it is complete: {reason}',
  },
  LAST_LINE_WAITS: {
    kind: 'delay',
    says: 'the last line of {path} has no line end, and waits for one, although no process is writing the file; to read it, append a line end, rotate the log or stop the job',
  },
  OPEN_TRANSACTION: {
    kind: 'delay',
    says: '{source}: the job waits for an open transaction in partition {partition}, which withholds an older version of {subject}; commit or abort that transaction',
  },
  SAVED_JOB_ELSEWHERE: {
    kind: 'server',
    says: '{change}; make sure that it has ended',
  },
  NO_INPUT_FILES: {
    kind: 'server',
    says: 'there are no files in {sources}',
  },
  VOTE_NEEDED: {
    kind: 'server',
    says: 'the cluster needs the vote of {address} for a majority, and pauses while that node is stopped',
  },
  TASKS_UNCHECKED: {
    kind: 'server',
    says: "cannot check the nodes' tasks: {reason}",
  },
  DISK_UNHEALTHY: {
    kind: 'server',
    says: 'the disk of {address} is {disk}, so {effect}',
  },
  CASCADING_KEY: {
    kind: 'server',
    says: '{url} has a cascading foreign key, so the job fails if a row of {parent} gets {change}; to allow that, {remedy}',
  },
  PARTITION_NEEDS_IDENTITY: {
    kind: 'server',
    says: "{table} has no primary key, so a new partition has no usable replica identity, and publishing it makes UPDATE and DELETE fail; set each partition's identity in the transaction that creates it",
  },
  OBJECT_ACTS_ON_ROWS: {
    kind: 'server',
    says: 'in {url}, {object} may change or skip results',
  },
  TABLE_UNLOGGED: {
    kind: 'server',
    says: '{url} is unlogged, so a crash of the server empties it, and {outcome}; to keep the results, use ALTER TABLE ... SET LOGGED',
  },
  COLUMN_TYPE_IN_USE: {
    kind: 'server',
    says: 'in {url}, {problem}; drop that, and rebuild the job',
  },
  CONNECTOR_WARNS: {
    kind: 'server',
    says: '{url}: {message}',
  },
  TOPIC_UNREADABLE: {
    kind: 'server',
    says: 'the job may not read the topic {topic}, so it cannot always detect results that a broker outage has lost; grant Read on it',
  },
  PART_UNREADABLE: {
    kind: 'server',
    says: 'the new {noun}s may get other column types than {file}: {reason}',
  },
  POSITION_NOT_COMMITTED: {
    kind: 'server',
    says: "the results are complete, but the source's position was not committed: {reason}{next}",
  },
  PARTITION_HAS_OTHER_IDENTITY: {
    kind: 'server',
    says: '{url}: the partition {partition} has another replica identity than the table, so `before` has only {columns} for its rows; run ALTER TABLE ... REPLICA IDENTITY on the partition too',
  },
  VIEW_MISSING: {
    kind: 'server',
    says: '{url}: the view has been dropped or renamed; the job keeps its last definition until a view has that name again',
  },
  TABLE_RENAMED: {
    kind: 'server',
    says: '{url}: the table has been renamed to {name}, and the job follows it there',
  },
  SLOT_ADVANCE_UNSAFE: {
    kind: 'server',
    says: '{url}: synchronous_standby_names matches the job, which therefore advances its slot with SQL; in PostgreSQL {version}, that can let VACUUM remove catalog rows that decoding still needs; upgrade the server to {fixed} or later, or list your standbys by name',
  },
  TABLE_REWRITTEN: {
    kind: 'server',
    says: '{url} is rewritten for a new column type, so a REPEATABLE READ transaction that began earlier {effect}',
  },
  LAST_RECORDS_UNACKNOWLEDGED: {
    kind: 'server',
    says: '{source} may not have acknowledged its last records: {problem}',
  },
  COMPACTED_BEFORE_REREAD: {
    kind: 'server',
    says: 'compaction removed {count} of the messages at offsets {first} to {last} of {place} before a restarted task could read them again',
  },
  NODE_UNFIT: {
    kind: 'server',
    says: '{address} cannot run {task}: {cause}',
  },
  ...pythonWarnings,
} as const satisfies Record<string, WarningRow>;
