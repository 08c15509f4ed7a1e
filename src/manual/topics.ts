/** The topics of the manual and where their pages are stored. */
import { readFileSync } from 'node:fs';
import { assert, embedded } from '../core/index.ts';
import { errorList } from './error-pages.ts';

/** The packager embeds all pages as one JSON object under this name, which only `help TOPIC` reads. */
const MANUAL = 'manual.json';

/** Topics in reading order. If a command has the same name, `help` prints the topic and `--help` the command. */
export const groups = {
  Start: {
    install: 'requirements, the wheel and the executable',
    'python-tutorial': 'a streaming job with windows in Python, in ten minutes',
    tutorial: 'from a file to a live dashboard in SQL, in ten minutes',
    'cheat-sheet': 'everyday tasks in Python, SQL and the shell',
    concepts: 'terms and guarantees; a table for Flink users',
  },
  Build: {
    python: 'steps, aggregates, graphs, async calls and DataFrames',
    'event-time': 'watermarks, windows, state, timers and joins in Python',
    sql: 'query files, folders and logs, and write the results',
    'sql-time': 'windows, deduplication, now() and lookup joins',
    'live-tables': 'keep a table current as the input changes; freshness',
    'materialized-views': 'keep a view or materialized view of PostgreSQL current',
    'sql-python': 'Python functions and steps around a query',
    documents: 'index a folder; steps over tables; caches; rules',
    'column-types': 'see, declare and widen column types; schema files',
    projects: 'tests, projects, dependencies and notebooks',
    cookbook: 'recipes for time in SQL, and for readings from devices',
  },
  Connect: {
    connectors: 'options, secrets, failures and proxies of all connectors',
    files: 'read and write files; follow logs; Parquet; archives',
    kafka: 'topics, consumer groups, schema registries and TLS',
    postgres: 'read, write and mirror tables; change data capture',
    'mirror-a-database': 'copy all tables of a database, and keep them current',
    sqlite: 'SQLite tables as sinks and sources',
    s3: 'objects in Amazon S3 and compatible stores',
    lakes: 'append to Iceberg and Delta tables, or keep them current',
    http: 'downloads, listeners and webhooks',
    mysql: 'read, follow and write tables of MySQL and MariaDB',
    nats: 'subjects of JetStream streams',
    mqtt: 'subscribe and publish to MQTT topics',
    'write-a-connector': 'connect any other system, in Python',
  },
  Operate: {
    production: 'a checklist; services, disk space and personal data',
    'change-a-job': 'reruns, and edits of running queries and Python jobs',
    'nightly-loads': 'scheduled loads, corrected files and backfills',
    'dead-letters': 'inspect and retry failed records; strict jobs',
    savepoints: 'back up, restore and move a job',
    monitoring: 'the web UI, metrics, debugging and troubleshooting',
    clusters: 'start a cluster and scale its jobs; size limits; HyDFS',
    'cluster-operations': 'reboot, drain, add and repair nodes; hosts files and SSH',
    kubernetes: 'the container image, the Helm chart and health probes',
    spark: 'run a query or a Python job on Apache Spark',
    upgrading: 'move to a new release, or uninstall',
    changelog: 'each change in behavior, with its upgrade step',
  },
  Reference: {
    'sql-reference': 'statements, table functions, type inference and limits',
    api: 'the Python package, with every parameter',
    'connector-api': 'the classes for writing and testing a connector',
    commands: 'commands, options, environment variables and exit codes',
    'job-files': 'job files, operators in any language, positional jobs',
    formats: 'format detection, time formats and column types',
    'postgres-views': 'how the engine or the server computes a followed view',
    'changes-reference': 'every rule for reruns, dry runs and edits',
    semantics: 'keys, order, failed calls, retries and state in Python',
    errors: 'how to read an error, and what each code means',
  },
  About: {
    comparison: 'features, and when to choose another system',
  },
} as const;

type Group = keyof typeof groups;
export type Topic = { [G in Group]: keyof (typeof groups)[G] }[Group];

export const topics = Object.values(groups).flatMap((group) => Object.keys(group) as Topic[]);

type Alias = readonly [page: Topic, section?: string];

/** Further names that `help` accepts, each for a page or one of its sections. */
const aliases = {
  aggregations: ['python', 'Built-in aggregations'],
  archives: ['files', 'Archives'],
  backfills: ['nightly-loads', 'Start a stream from its archive'],
  'cluster-reference': ['cluster-operations'],
  'code-changes': ['change-a-job', 'Deploy new code to a Python job'],
  debugging: ['monitoring', 'Debugging'],
  'edit-from-now': ['change-a-job', 'Edit a query from now on'],
  'edit-queries': ['change-a-job', 'Edit a running query'],
  freshness: ['live-tables', 'Freshness'],
  graphs: ['python', 'Graphs'],
  guarantees: ['concepts', 'The exactly-once guarantee'],
  joins: ['event-time', 'Joins'],
  'kafka-failures': ['kafka', 'Failures'],
  'kafka-groups': ['kafka', 'Consumer groups and scheduled loads'],
  'kafka-hosted': ['kafka', 'Secured and hosted Kafka'],
  'kafka-schemas': ['kafka', 'Formats and schema registries'],
  'keyed-state': ['event-time', 'Keyed state'],
  'log-files': ['files', 'Follow a log file'],
  notebooks: ['projects'],
  operations: ['production'],
  operators: ['job-files', 'Operators'],
  'output-files': ['files', 'Sinks'],
  parquet: ['files', 'Parquet'],
  positional: ['job-files', 'Positional command line'],
  'positional-jobs': ['clusters', 'Positional jobs'],
  'postgres-changes': ['postgres', 'Change data capture'],
  'postgres-mirror': ['postgres', 'Mirror a table'],
  'postgres-reference': ['postgres'],
  'python-io': ['python', 'Calling other systems'],
  'release-changes': ['changelog'],
  'repair-loads': ['nightly-loads', 'Repair a load'],
  'running-again': ['change-a-job', 'Run a job again'],
  scaling: ['clusters', 'Scale a running job to more or fewer tasks'],
  'schema-files': ['column-types', 'Schema files'],
  'server-views': ['postgres-views', 'Views that the server refreshes'],
  sinks: ['files', 'Sinks'],
  sources: ['files', 'Sources'],
  'spark-reference': ['spark', 'Reference'],
  'sql-kafka': ['kafka'],
  telemetry: ['cookbook', 'Readings from real devices'],
  troubleshooting: ['monitoring', 'Troubleshooting'],
  types: ['formats', 'Types'],
} as const satisfies Record<string, Alias>;

export type HelpName = Topic | keyof typeof aliases;

export const helpNames = [...topics, ...Object.keys(aliases)] as HelpName[];

export function isTopic(word: string): word is Topic {
  return topics.includes(word as Topic);
}

export function isHelpName(word: string): word is HelpName {
  return helpNames.includes(word as HelpName);
}

/** The name under which `help` prints the section with this anchor, or else its whole page. */
export function helpNameOf(topic: Topic, anchor: string | undefined): string {
  for (const [name, [page, section]] of Object.entries<Alias>(aliases)) {
    if (page === topic && section !== undefined && anchorOf(section) === anchor) return name;
  }
  return topic;
}

function anchorOf(heading: string): string {
  const words = heading.toLowerCase().replace(/[^\w -]/g, '');
  return words.replaceAll(' ', '-');
}

/** The Markdown source of a page, or of the section that an alias stands for. */
export function readPage(name: HelpName): string {
  if (!isTopic(name)) {
    const [topic, title]: Alias = aliases[name];
    if (title === undefined) return readPage(topic);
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
