/** Bugs across the product that the tests must catch. `npm run soak -- planted` plants them one at a time. */

export interface Bug {
  readonly name: string;
  readonly file: string;
  /** Occurs exactly once in the file. */
  readonly from: string;
  readonly to: string;
  /** An ava file or a Python test module, and optionally a part of the title of its tests. */
  readonly caughtBy: readonly [string, string?];
}

const PACKAGE = 'operators/rainstorm';

const ENGINE: readonly Bug[] = [
  {
    name: 'a load forgets the dead letters of the run before it',
    file: 'src/job-manager/runs/earlier-letters.ts',
    from: 'if (!withOwn) return;',
    to: 'return;',
    caughtBy: ['test/e2e/accounting.job.ts', 'load into'],
  },
  {
    name: 'HyDFS accepts an append of an old epoch',
    file: 'src/hydfs/file-state.ts',
    from: "  if (epoch < writer.epoch) return { kind: 'fenced', newest: writer.epoch };\n  if (epoch > writer.epoch) return { kind: 'not-open'",
    to: "  if (epoch > writer.epoch) return { kind: 'not-open'",
    caughtBy: ['test/hydfs/file-state.test.ts'],
  },
  {
    name: 'a channel accepts the duplicates in a partly new block',
    file: 'src/worker/channels/channel-receiver.ts',
    from: "{ kind: 'accept', skip }",
    to: "{ kind: 'accept', skip: 0 }",
    caughtBy: ['test/worker/channel.test.ts'],
  },
  {
    name: 'group commit acknowledges without a sync',
    file: 'src/storage/committer.ts',
    from: "sync === 'os' ? DONE",
    to: "sync !== 'always' ? DONE",
    caughtBy: ['test/storage/crash.test.ts'],
  },
  {
    name: 'Raft commits an entry of an earlier term by counting replicas',
    file: 'src/control/raft/rules.ts',
    from: 'entryTerm === term',
    to: 'entryTerm <= term',
    caughtBy: ['test/control/raft/transcripts.test.ts'],
  },
  {
    name: 'membership prefers the older incarnation',
    file: 'src/membership/claim.ts',
    from: 'claim.incarnation > known.incarnation',
    to: 'claim.incarnation < known.incarnation',
    caughtBy: ['test/membership/claims.test.ts'],
  },
  {
    name: 'a failed call keeps its changes to the state',
    file: `${PACKAGE}/runtime/undo.py`,
    from: 'state if kind is tuple else state.copy()',
    to: 'state',
    caughtBy: ['test/sdk/runtime/test_undo.py'],
  },
  {
    name: 'an interval join misses a match at its bound',
    file: `${PACKAGE}/runtime/interval_join.py`,
    from: 'time - least_age[side] + 1]',
    to: 'time - least_age[side]]',
    caughtBy: ['test/sdk/graph/test_graph_property.py'],
  },
];

const SQL: readonly Bug[] = [
  {
    name: 'a join does not retract the old matches of a changed key',
    file: `${PACKAGE}/sql/compile/join_rule.py`,
    from: "right.old, right, '-w')",
    to: "right.old, right, '0 * w')",
    caughtBy: ['test/sdk/cases/sql.test.ts', 'retracts its old match'],
  },
  {
    name: 'a join on IS NOT DISTINCT FROM does not match nulls',
    file: `${PACKAGE}/sql/compile/join_counts.py`,
    from: "'is': 'IS NOT DISTINCT FROM'",
    to: "'is': '='",
    caughtBy: ['test/sdk/cases/sql.test.ts', 'a null key finds'],
  },
  {
    name: 'a distinct aggregate keeps a deleted value',
    file: `${PACKAGE}/sql/compile/distinct_values.py`,
    from: "'(sum(w) > 0)::BIGINT",
    to: "'(sum(w) >= 0)::BIGINT",
    caughtBy: ['test/sdk/cases/sql.test.ts', 'a distinct aggregate drops'],
  },
  {
    name: 'LIMIT with OFFSET stores too few rows',
    file: `${PACKAGE}/sql/compile/rules.py`,
    from: 'ordering, count + offset)',
    to: 'ordering, count)',
    caughtBy: ['test/sdk/cases/sql.test.ts', 'rows that OFFSET'],
  },
  {
    name: 'a row exactly at the watermark is late',
    file: `${PACKAGE}/sql/run/late_rows.py`,
    from: "is_late = 'time < watermark'",
    to: "is_late = 'time <= watermark'",
    caughtBy: ['test/sdk/cases/sql.test.ts', 'exactly at the watermark'],
  },
  {
    name: 'a followed view sorts nulls at the wrong end',
    file: 'src/views/translation/sorting.ts',
    from: "? 'FIRST' : 'LAST'",
    to: "? 'LAST' : 'FIRST'",
    caughtBy: ['test/connectors/postgres/views/translation.service.ts', 'each form of a query'],
  },
  {
    name: 'btrim in a followed view trims only the left side',
    file: 'src/views/translation/signatures/text.ts',
    from: "'trim($1, $2)'",
    to: "'ltrim($1, $2)'",
    caughtBy: ['test/connectors/postgres/views/signatures-text.service.ts', 'Text'],
  },
];

const CONNECTORS: readonly Bug[] = [
  {
    name: 'the Kafka source reads aborted transactions',
    file: 'src/connectors/kafka/client/fetch.ts',
    from: 'return !aborting.has(batch.producerId)',
    to: 'return true',
    caughtBy: ['test/connectors/kafka/kafka.service.ts', 'only committed messages'],
  },
  {
    name: 'the Kafka sink partitions keys unlike other clients',
    file: 'src/connectors/kafka/sink/partitioner.ts',
    from: '0x9747b28c',
    to: '0x9747b28d',
    caughtBy: ['test/connectors/kafka/kafka.service.ts', 'partitioner chooses'],
  },
  {
    name: 'the PostgreSQL source reads an unchanged large value as null',
    file: 'src/connectors/postgres/source/pgoutput.ts',
    from: 'values.push(UNCHANGED)',
    to: 'values.push(null)',
    caughtBy: ['test/connectors/postgres/postgres-source.service.ts', 'unchanged large values'],
  },
  {
    name: 'a table accepts a writer of an old epoch',
    file: 'src/connectors/sql/table-writer.ts',
    from: 'CASE WHEN epoch > $2 THEN epoch ELSE $2 END',
    to: '$2',
    caughtBy: ['test/connectors/sqlite/sqlite-sink.job.ts', 'zombies and repeats'],
  },
  {
    name: 'an S3 listing ends after its first page',
    file: 'src/connectors/s3/bucket.ts',
    from: 'if (page.next === null) return;',
    to: 'if (page.next === null || token === null) return;',
    caughtBy: ['test/connectors/s3/bucket.test.ts', 'last page'],
  },
  {
    name: 'a webhook sends every batch with the same idempotency key',
    file: 'src/connectors/http/webhook.ts',
    from: `-\${from}-\${to}`,
    to: '',
    caughtBy: ['test/connectors/http/webhook.job.ts', 'posts each result'],
  },
];

export const BUGS = [...ENGINE, ...SQL, ...CONNECTORS];
