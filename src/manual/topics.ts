/** The topics of the manual and where their pages are stored. */
import { readFileSync } from 'node:fs';
import { assert, embedded } from '../core/index.ts';
import { errorList } from './error-pages.ts';

/** The packager embeds all pages as one JSON object under this name, which only `help TOPIC` reads. */
const MANUAL = 'manual.json';

/** Topics in reading order. If a command has the same name, `help` prints the topic and `--help` the command. */
export const groups = {
  Start: {
    install: 'requirements, the wheel, the executable and containers',
    tutorial: 'from a file to a live dashboard in SQL, in ten minutes',
    'cheat-sheet': 'everyday tasks in Python, SQL and the shell',
    concepts: 'terms and guarantees; a table for Flink users',
    cookbook: 'short recipes',
    comparison: 'features, and when to choose another system',
  },
  'SQL guides': {
    sql: 'query files, folders and logs, and write the results',
    'live-tables': 'keep a table current as the input changes',
    'materialized-views': 'keep a view or materialized view of PostgreSQL current',
    freshness: 'trade the age of results for processor time',
    'sql-kafka': 'read and write Kafka topics',
    'sql-time': 'windows, deduplication, now() and lookup joins',
    backfills: 'start a new metric from an archive',
    telemetry: 'wrong clocks, bad values and late readings from devices',
    'column-types': 'see, declare and widen the types of columns',
    'schema-files': 'fix the formats and types of a job that runs unattended',
    'sql-python': 'Python functions and steps around a query',
  },
  'Python guides': {
    python: 'steps, aggregates, graphs, async calls and DataFrames',
    'event-time': 'watermarks, late records and windows',
    'keyed-state': 'keyed state, timers, deduplication and joins',
    projects: 'project layout, dependencies, arguments and variables',
    notebooks: 'tests, notebooks and starting jobs from Python',
  },
  Connectors: {
    files: 'read files, folders and stdin; Parquet',
    'log-files': 'follow a log as it grows and is rotated',
    'output-files': 'write JSON Lines or CSV; keep the latest result per key',
    archives: 'folders that grow by finished files; Hive partitions',
    connectors: 'options, secrets, failures and proxies of all connectors',
    kafka: 'read and write topics; keys and headers',
    'kafka-hosted': 'TLS, SASL and ACLs; Confluent, MSK and Event Hubs',
    'kafka-groups': 'load new messages on a schedule; consumer lag',
    'kafka-schemas': 'Avro, Protobuf and schema registries',
    postgres: 'connect to PostgreSQL, and read and write tables',
    'postgres-changes': "follow a table's changes; the replication slot",
    'postgres-mirror': 'keep a copy of a table current',
    sqlite: 'SQLite tables as sinks and sources',
    s3: 'objects in Amazon S3 and compatible stores',
    http: 'downloads, listeners and webhooks',
  },
  Operations: {
    operations: 'suspend, resume and stop a job; services and disk space',
    'dead-letters': 'inspect and retry failed records; strict jobs',
    scaling: 'change the number of tasks of a running job',
    'change-a-job': 'which command applies an edit, a rerun or a move',
    'running-again': 'what a repeated command does to state, files and tables',
    'nightly-loads': 'load new files on a schedule; backfills',
    'repair-loads': 'bad rows, corrected files and failed runs of a load',
    'code-changes': 'edit a running Python job, and keep its state',
    'edit-queries': 'edit a running query while its table stays readable',
    'edit-from-now': 'edit a query whose old input is gone',
    savepoints: 'back up, restore and move a job',
    production: 'what to decide before a job runs unattended',
    upgrading: 'move a job or a cluster to a new release',
    clusters: 'start a cluster; fault tolerance and security',
    'positional-jobs': 'the positional command line on a cluster, with failures',
    'cluster-operations': 'reboot, drain, add, repair and recover nodes',
    spark: 'run a query or a Python job on Apache Spark',
    monitoring: 'the web UI, Prometheus metrics and alerts',
    debugging: 'find bugs; crash tests, verification and troubleshooting',
  },
  Reference: {
    'sql-reference': 'statements, table functions, type inference and limits',
    'postgres-reference': 'options, requirements, transactions, migrations, mirrors',
    'postgres-views': 'the views that the engine computes, and their digits',
    'server-views': 'the views that PostgreSQL computes, and their load',
    'changes-reference': 'every rule for reruns, dry runs and edits',
    'release-changes': 'programs that releases read differently; corrected results',
    'cluster-reference': 'hosts files, SSH, size limits, HyDFS and mixed versions',
    'kafka-failures': 'what a job does when a broker, topic or transaction fails',
    api: 'the Python package, with every parameter',
    commands: 'commands, options, environment variables and exit codes',
    errors: 'how to read an error, and what each code means',
    'job-files': 'YAML job files, and operators in any language',
    formats: 'format detection, time formats and column types',
    semantics: 'keys, order, failed calls, retries and state in Python',
  },
} as const;

type Group = keyof typeof groups;
export type Topic = { [G in Group]: keyof (typeof groups)[G] }[Group];

export const topics = Object.values(groups).flatMap((group) => Object.keys(group) as Topic[]);

/** Further names that `help` accepts, each for a section of a page. Earlier releases had them as pages. */
const aliases = {
  aggregations: ['python', 'Built-in aggregations'],
  graphs: ['python', 'Graphs'],
  guarantees: ['concepts', 'Guarantees'],
  joins: ['keyed-state', 'Joins'],
  operators: ['job-files', 'Operators'],
  parquet: ['files', 'Parquet'],
  positional: ['commands', 'Positional command line'],
  'python-io': ['python', 'Calling other systems'],
  sinks: ['output-files', 'Sinks'],
  sources: ['files', 'Sources'],
  'spark-reference': ['spark', 'Reference'],
  troubleshooting: ['debugging', 'Troubleshooting'],
  types: ['formats', 'Types'],
} as const satisfies Record<string, readonly [page: Topic, section: string]>;

export type HelpName = Topic | keyof typeof aliases;

export const helpNames = [...topics, ...Object.keys(aliases)] as HelpName[];

export function isTopic(word: string): word is Topic {
  return topics.includes(word as Topic);
}

export function isHelpName(word: string): word is HelpName {
  return helpNames.includes(word as HelpName);
}

/** The Markdown source of a page, or of the section that an alias stands for. */
export function readPage(name: HelpName): string {
  if (!isTopic(name)) {
    const [topic, title] = aliases[name];
    const sections = readPage(topic).split(/^(?=## )/m);
    const section = sections.find((text) => text.startsWith(`## ${title}\n`));
    assert(section !== undefined, `the page ${topic} has the section ${title}`);
    return `${section}\nThis is a section of a [longer page](${topic}.md).\n`;
  }
  return name === 'errors' ? `${storedPage(name)}\n${errorList()}` : storedPage(name);
}

function storedPage(topic: Topic): string {
  if (embedded === null) return readFileSync(new URL(`${topic}.md`, import.meta.url), 'utf8');
  const pages: Record<Topic, string> = JSON.parse(embedded[MANUAL]);
  return pages[topic];
}

/** The section of `rainstorm help` that lists the topics. */
export function topicList(): string {
  const width = Math.max(...topics.map((topic) => topic.length));
  const lists = Object.entries(groups).map(([title, group]) => {
    const rows = Object.entries(group).map(([name, about]) => `  ${name.padEnd(width)}  ${about}`);
    return [title, ...rows].join('\n');
  });
  const title = 'Manual (`rainstorm help TOPIC` prints a page; `rainstorm help WORD` searches):';
  return [title, ...lists].join('\n\n');
}
