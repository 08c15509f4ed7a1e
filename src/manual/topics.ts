/** The topics of the manual and where their pages are stored. */
import { readFileSync } from 'node:fs';
import { embedded } from '../core/index.ts';

/** The packager embeds all pages as one JSON object under this name, which only `help TOPIC` reads. */
const MANUAL = 'manual.json';

/** Topics in reading order. If a command has the same name, `help` prints the topic and `--help` the command. */
export const topics = {
  tutorial: 'a first job, a bad record, a window and a crash, in ten minutes',
  concepts: 'jobs, stages, keys, state, event time and backpressure; glossary',
  python: 'the Python API: steps, aggregates, windows, state and parallelism',
  sql: 'queries whose results stay correct as the data changes',
  cookbook: 'ten short recipes',
  aggregations: 'built-in aggregations; calendar and count windows; early results',
  'python-io': 'async calls, DataFrames, and sources and sinks written in Python',
  graphs: 'Python jobs with several sources and sinks, branches and unions',
  'event-time': 'watermarks, late records and idle sources',
  joins: 'lookup, interval, window and as-of joins',
  'keyed-state': 'keyed state, timers, expiry and deduplication',
  'job-files': 'every key of a YAML job file',
  sources: 'CSV, JSON, encodings, compression, folders, followed logs and stdin',
  sinks: 'output formats, repeated and incremental runs, stdout',
  types: 'dates, decimals, bytes and lists in Parquet, tables and Avro',
  connectors: 'external systems: URLs, secrets, outages and repeated runs',
  postgres: 'PostgreSQL tables as sinks, and as sources of rows and changes',
  sqlite: 'SQLite tables as sinks',
  kafka: 'reading and writing topics; keys, headers, Avro, Protobuf, TLS and SASL',
  http: 'downloads, a listener for POST requests, and webhooks',
  s3: 'S3 objects as sources, and rolling output files',
  parquet: 'reading and writing Parquet; column types',
  operators: 'operators in any language, Unix filters and bundled operators',
  clusters: 'deployment, fault tolerance, security, HyDFS and upgrades',
  spark: 'running the same Python file on Apache Spark, and when that pays',
  operations: 'job lifecycle, logs, dead-letter queue, scaling and disk space',
  'code-changes': 'updating a running job; renaming, upgrading and dropping state',
  monitoring: 'the web UI, Prometheus metrics, alerts and the Grafana dashboard',
  savepoints: 'moving a job with its state; inspecting state',
  guarantees: 'what exactly-once covers and how to verify it',
  commands: 'all commands, options, environment variables and exit codes',
  troubleshooting: 'symptoms, causes and remedies',
  positional: 'the positional command line of the original system',
} as const;

export type Topic = keyof typeof topics;

export function isTopic(word: string): word is Topic {
  return Object.hasOwn(topics, word);
}

/** The Markdown source of a page. */
export function readPage(topic: Topic): string {
  if (embedded === null) return readFileSync(new URL(`${topic}.md`, import.meta.url), 'utf8');
  const pages: Record<Topic, string> = JSON.parse(embedded[MANUAL]);
  return pages[topic];
}

/** The section of `rainstorm help` that lists the topics. */
export function topicList(): string {
  const width = Math.max(...Object.keys(topics).map((topic) => topic.length));
  const rows = Object.entries(topics).map(([topic, about]) => `  ${topic.padEnd(width)}  ${about}`);
  return `Manual (\`rainstorm help TOPIC\` prints a page):\n\n${rows.join('\n')}`;
}
