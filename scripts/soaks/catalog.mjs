/**
 * The soaks by name. `steps` turns the arguments into commands, and `needs` lists the tiers whose servers they use.
 * scripts/README.md has the results.
 */
import { resolve } from 'node:path';
import { buildRelease, LAST_RELEASE } from '../lib/releases.mjs';
import {
  node,
  onLibrary,
  seedRange,
  seedsFrom,
  sized,
  sqlSeeds,
  tests,
  withKafkaClient,
  withTableFormats,
  withTools,
} from './commands.mjs';
import { clusterStep, crashSteps } from './kills.mjs';

const PORTABLE_TESTS = [
  ...['smoke', 'storage/lock.job', 'storage/lock-planted', 'operator/processes.system'],
  ...['crash/random-kills', 'crash/row-group-kills', 'crash/rotation', 'crash/followed-folder'],
  ...['connectors/followed-log', 'e2e/last-line', 'e2e/query-lookups'],
];

export const SOAKS = {
  tests: {
    usage: '[TIER | PATTERN]...',
    about: 'Runs the tests, by default all of them, with more seeds and larger input.',
    steps: (args) => [tests(args.length > 0 ? args : ['all'])],
  },
  planted: {
    usage: '[PATTERN]',
    about: 'Plants bugs across the product, and checks that a test catches each.',
    needs: ['services'],
    steps: (args) => [node('test/planted/soak.ts', args)],
  },
  worker: {
    usage: '[--parts] [SECONDS [FIRST_SEED] | --seed N]',
    about: 'Simulates jobs under power failures, crashes, pauses and broken connections.',
    steps: (args) => {
      const isReplay = /^(--parts )?--seed \d+$/.test(args.join(' '));
      return [node('scripts/soaks/worker.mjs', isReplay ? args : sized(args, ['--parts']))];
    },
  },
  raft: {
    usage: '[SECONDS [FIRST_SEED]]',
    about: 'Simulates Raft under faults.',
    steps: (args) => [node('scripts/soaks/raft.mjs', sized(args))],
  },
  hydfs: {
    usage: '[SECONDS [FIRST_SEED]]',
    about: 'Simulates replicated files under crashes, partitions and disk failures.',
    steps: (args) => [node('scripts/soaks/hydfs.mjs', sized(args))],
  },
  crash: {
    usage: '[SEEDS [FIRST_SEED]]',
    about: 'Kills local jobs at failpoints and at random, also while their logs are rotated.',
    steps: ([count = '5', first = '1']) => crashSteps(seedsFrom(first, count)),
  },
  portable: {
    usage: '[PATTERN]...',
    about: 'Runs the tests of locks, kills, orphans and followed files without /proc. Needs root.',
    steps: (args) => [
      tests(['test/portable']),
      {
        command: [
          'test/portable/without-proc.sh',
          ...node('scripts/test.mjs', args.length > 0 ? args : PORTABLE_TESTS).command,
        ],
      },
    ],
  },
  graph: {
    usage: '[RUNS [FIRST_SEED]]',
    about: 'Kills and rescales a join with timers and two sinks.',
    steps: (args) => {
      const [runs = '30', first = '1'] = sized(args);
      return [
        tests(['crash/join-kills'], { RAINSTORM_SOAK_RUNS: runs, RAINSTORM_SOAK_SEED: first }),
      ];
    },
  },
  steps: {
    usage: '[--seeds N] [--engine-seeds N] [--first SEED]',
    about: 'Compares random Python jobs with a model.',
    steps: (args) => [node('scripts/soaks/steps.mjs', args)],
  },
  aggregations: {
    usage: '[EXECUTABLE]',
    about: 'Compares every built-in aggregation with DuckDB, under kills.',
    needs: ['services'],
    steps: (args) => [withTools('lake-tools.sh', 'test/sdk/against_duckdb.py', args)],
  },
  outcomes: {
    usage: '[EXECUTABLE] [FILTER] [OPTIONS]',
    about: 'Runs every rerun outcome as a whole job (test/outcomes/README.md).',
    needs: ['services'],
    steps: (args) => [node('scripts/soaks/outcomes.mjs', args)],
  },
  sql: {
    usage: '[FIRST_SEED:END_SEED]',
    about: 'Compares random queries over changing tables with DuckDB.',
    steps: ([range = '0:2000']) => [sqlSeeds('test/sdk/sql/test_sql_property.py', range)],
  },
  duckdb: {
    usage: '[FIRST_SEED:END_SEED]',
    about: 'Continues random and stored queries on a later DuckDB, also with another hash().',
    needs: ['services'],
    steps: ([range = '0:200']) => [
      tests(['sdk/other-libraries'], { SQL_SEEDS: seedRange(range) }),
      onLibrary('patch', tests(['format-4'])),
      onLibrary('planted-patch', tests(['format-4'])),
    ],
  },
  'sql-tiers': {
    usage: '[FIRST_SEED:END_SEED]',
    about: 'Compares random top-N queries with the rules that sort all rows.',
    steps: ([range = '0:300']) => [sqlSeeds('test/sdk/sql/test_sql_tiers.py', range)],
  },
  'sql-nexmark': {
    usage: '[EXECUTABLE]',
    about: 'Compares the Nexmark queries in SQL with DuckDB, under kills.',
    needs: ['services'],
    steps: (args) => [withTools('lake-tools.sh', 'test/sdk/sql_soak/nexmark.py', args)],
  },
  'sql-tpch': {
    usage: '[EXECUTABLE]',
    about: 'Compares the TPC-H queries over PostgreSQL with DuckDB, under kills.',
    needs: ['services'],
    steps: (args) => [withTools('lake-tools.sh', 'test/sdk/sql_soak/tpch.py', args)],
  },
  'sql-tpch-cluster': {
    usage: '[EXECUTABLE]',
    about: 'Compares the TPC-H queries on five nodes with DuckDB, under changes and kills.',
    needs: ['services'],
    steps: (args) => [withTools('lake-tools.sh', 'test/sdk/sql_soak/tpch_cluster.py', args)],
  },
  'sql-tpch-tasks': {
    usage: '[QUERY...]',
    about: 'Runs the TPC-H queries in five tasks, and counts those whose state is spread.',
    needs: [],
    steps: (args) => [withTools('lake-tools.sh', 'test/sdk/sql_soak/tpch_tasks.py', args)],
  },
  time: {
    usage: '[EXECUTABLE]',
    about: 'Runs the recipes for time in SQL over Kafka, under kills.',
    needs: ['services'],
    steps: (args) => [withKafkaClient('test/sdk/sql_soak/time_recipes.py', args)],
  },
  telemetry: {
    usage: '[EXECUTABLE]',
    about: 'Runs the telemetry guide over Kafka, under kills and outages.',
    needs: ['services'],
    steps: (args) => [withKafkaClient('test/sdk/sql_soak/telemetry.py', args)],
  },
  month: {
    usage: '[EVENTS [SEED]] [--plants]',
    about: 'Runs an application on Kafka and S3 through bad rows, ten edits, a backfill and kills.',
    needs: ['services'],
    steps: (args) => {
      const options = ['bin/rainstorm', ...sized(args, ['--plants'])];
      return [withKafkaClient('test/sdk/sql_soak/second_month.py', options)];
    },
  },
  spark: {
    usage: '[EXECUTABLE]',
    about: 'Compares jobs and random queries on Spark with the engine.',
    needs: ['release'],
    steps: ([executable]) => [
      sqlSeeds('test/sdk/spark/test_spark_queries.py', '0:100'),
      withTools('spark.sh', 'test/sdk/against_spark.py', [executable, '--all']),
    ],
  },
  connectors: {
    usage: 'CONNECTOR [RUNS [FIRST_SEED]]',
    about: 'Writes to a real server under kills, a paused writer and server restarts.',
    needs: ['services'],
    steps: ([connector = '', ...args]) => [
      node('test/connectors/soak/main.ts', [connector, ...sized(args)]),
    ],
  },
  messaging: {
    usage: '[KILLS]',
    about: 'Runs the test kit against NATS and MQTT, with that many kills of each source and sink.',
    needs: ['services'],
    steps: (args) => {
      const [kills = '50'] = sized(args);
      return [tests(['messaging.service', '--match=*test kit'], { RAINSTORM_SOAK_KILLS: kills })];
    },
  },
  kafka: {
    usage: '[RUNS [FIRST_SEED]]',
    about: 'Copies a topic on three brokers while the engine and a partition leader are killed.',
    needs: ['services'],
    steps: (args) => [node('test/connectors/kafka/pipeline-soak.ts', sized(args))],
  },
  'kafka-admin': {
    usage: '[ROUNDS [SEED]]',
    about: 'Follows and loads topics through new addresses, deletions, retention and failed runs.',
    needs: ['services'],
    steps: (args) => [node('test/connectors/kafka/admin-soak.ts', sized(args))],
  },
  'from-now': {
    usage: '[EDITS [SEED]]',
    about: 'Edits a query over Kafka with --from-now, with a kill during each edit.',
    needs: ['services'],
    steps: (args) => [node('test/connectors/kafka/from-now-soak.ts', sized(args))],
  },
  'postgres-source': {
    usage: '[RUNS [FIRST_SEED]]',
    about: 'Follows a changing table under kills, a paused reader and server crashes.',
    needs: ['services'],
    steps: (args) => [node('test/connectors/postgres/source-soak.ts', sized(args))],
  },
  lakes: {
    usage: '[KILLS [SEED]]',
    about: 'Keeps Iceberg and Delta tables under kills, and reads them with Spark.',
    needs: ['services'],
    steps: (args) => [
      { command: ['test/servers/spark-lakes.sh', 'install'] },
      withTableFormats('test/connectors/lake/soak.py', sized(args)),
    ],
  },
  mirrors: {
    usage: '[SOURCE] [SINK] [ROUNDS] [SEED] [OPTIONS]',
    about: 'Mirrors 20 tables with foreign keys under migrations, switchovers and kills.',
    needs: ['services'],
    steps: (args) => [withTableFormats('test/connectors/mirrors/soak.py', args)],
  },
  mirror: {
    usage: '[KILLS [SEED]] [--plants]',
    about: 'Mirrors a changing table to four kinds of sink, under kills.',
    needs: ['services'],
    steps: (args) => [node('test/connectors/postgres/mirror-soak.ts', sized(args, ['--plants']))],
  },
  database: {
    usage: '[KILLS [SEED]] [--plants | --failover]',
    about: 'Queries three tables under migrations and kills.',
    needs: ['services'],
    steps: (args) => [
      node('test/connectors/postgres/database-soak.ts', sized(args, ['--plants', '--failover'])),
    ],
  },
  edits: {
    usage: '[EDITS [SEED]] [--cluster] [--plants]',
    about: 'Edits a job with two result tables, with a kill during each edit.',
    needs: ['services'],
    steps: (args) => [
      node('test/connectors/postgres/edits-soak.ts', sized(args, ['--cluster', '--plants'])),
    ],
  },
  views: {
    usage: '--signatures [PATTERN [SEED]] | FOLDER [PATTERN]',
    about: 'Compares functions, or the queries in a folder of .sql files, with PostgreSQL.',
    needs: ['services'],
    steps: (args) => [node('test/connectors/postgres/views/soak.ts', args)],
  },
  cluster: {
    usage: '[ROUNDS [FIRST_SEED]]',
    about: 'Kills, pauses and partitions six nodes that run jobs.',
    steps: ([count = '1', first = '1']) => seedsFrom(first, count).map(clusterStep),
  },
  nexmark: {
    usage: '[EVENTS [SEED]]',
    about: 'Compares the Nexmark queries in Python with DuckDB, locally and on three nodes.',
    steps: (args) => {
      const [events = '50000', seed = '1'] = sized(args);
      return [
        tests(['cluster/nexmark'], { RAINSTORM_SOAK_EVENTS: events, RAINSTORM_SOAK_SEED: seed }),
      ];
    },
  },
  membership: {
    usage: '[MINUTES [NODES]]',
    about: 'Looks for false failure detections under packet loss and load.',
    steps: (args) => [node('scripts/soaks/membership.mjs', args)],
  },
  'live-files': {
    usage: '[ROUNDS [SEED]]',
    about: 'Writes HyDFS files of every kind while the leader is killed or paused.',
    steps: (args) => [node('test/cluster/live-files.ts', sized(args))],
  },
  operations: {
    usage: '[MINUTES [SEED]]',
    about: 'Watches memory and disk use through updates, restores and kills.',
    needs: ['services'],
    steps: (args) => [node('test/cluster/operations/soak.ts', sized(args))],
  },
  maintenance: {
    usage: '[OPERATIONS [SEED [OLD_EXECUTABLE]]]',
    about:
      'Upgrades, reboots, drains and breaks the nodes of a loaded cluster over SSH. Needs root.',
    needs: ['services'],
    steps: ([operations = '100', seed = '1', old = buildRelease(LAST_RELEASE)]) => {
      const args = [resolve(old), resolve('bin/rainstorm'), ...sized([operations, seed])];
      const { command } = node('test/provision/maintenance/soak.ts', args);
      return [{ command: ['unshare', '--mount', ...command] }];
    },
  },
  releases: {
    usage: '[EXECUTABLE [--seed=N] [--match=REGEX] [--release=EXECUTABLE]]',
    about: 'Compares generated files and queries with the last release and DuckDB.',
    needs: ['services'],
    steps: ([current = 'bin/rainstorm', ...options]) => {
      const isGiven = options.some((option) => option.startsWith('--release'));
      const built = isGiven ? [] : [`--release=${buildRelease(LAST_RELEASE)}`];
      const args = [current, `--commit=${LAST_RELEASE}`, ...built, ...options];
      return [withTools('lake-tools.sh', 'test/releases/generated/compare.py', args)];
    },
  },
  undelivered: {
    usage: '[EXECUTABLE [PATTERN]]',
    about:
      'Resumes queries that the last release left with undelivered results, for each kind of output.',
    needs: ['services'],
    steps: ([current = 'bin/rainstorm', pattern = '']) => [
      withTools('lake-tools.sh', 'test/releases/undelivered.py', [
        current,
        buildRelease(LAST_RELEASE),
        pattern,
      ]),
    ],
  },
  upgrade: {
    usage: '[OLD_EXECUTABLE [NEW_EXECUTABLE [SCENARIO]]]',
    about: 'Upgrades a loaded cluster over SSH, from the last release.',
    steps: ([old = buildRelease(LAST_RELEASE), current = 'bin/rainstorm', scenario = '']) => [
      node('test/provision/upgrade-under-load.ts', [resolve(old), resolve(current), scenario]),
    ],
  },
};
