/** The user documentation: the README and the pages of the manual. */
import { type HelpName, topics } from '../../src/manual/index.ts';
import { projectRoot } from '../helpers/processes.ts';
import { readSource } from '../helpers/tidy/source.ts';

export const readme = readSource(projectRoot, 'README.md');
export const examples = readSource(projectRoot, 'operators/examples/README.md');
/** A reader may skip this step of the tutorial, so a soak also runs the tutorial without it. */
export const POSTGRES_STEP = /^## Follow PostgreSQL\n[\s\S]*?(?=^## )/m;
/** This page needs the clients of the lake sinks, so `lake.service.ts` runs its examples. */
export const LAKES_PAGE = /^# Iceberg and Delta Lake\n[\s\S]*/;

/** These recipes need Kafka. They are the files that `npm run soak -- time` and its test run. */
export const TIME_RECIPES = /^## Time in SQL\n[\s\S]*/m;

export const pages = topics.map((topic) => readSource(projectRoot, `src/manual/${topic}.md`));

/** The options of the others are parameters of `to()` and `files()`, which the generated API reference covers. */
export function hasWrittenUrls({ kind }: { readonly kind: string }): boolean {
  return !['python', 'files', 'objects'].includes(kind);
}

export const CONNECTOR_PAGES: Record<string, HelpName[]> = {
  folder: ['archives'],
  kafka: ['kafka'],
  http: ['http'],
  postgres: ['postgres'],
  s3: ['s3'],
  sqlite: ['sqlite'],
};

export function codeSpans(markdown: string): string[] {
  const prose = markdown.replace(/^```[\s\S]*?^```/gm, '');
  return [...prose.matchAll(/`([^`]+)`/g)].map(([, span]) => span.replace(/\s+/g, ' '));
}

// A page asks for a server with one of these commands.
export const DATABASE = '$ export DB=postgres://app@localhost/shop\n';
export const MYSQL = '$ export DB=mysql://app@localhost/shop\n';
export const BROKER = '$ export KAFKA=kafka://localhost:9092\n';
export const REGISTRY = '$ export REGISTRY=http://localhost:8081\n';
export const OBJECT_STORE = '$ export AWS_ENDPOINT_URL_S3=http://localhost:9000\n';
/** The page also needs pgvector, and the library of its model. */
export const EMBEDDINGS = 'CREATE EXTENSION vector';
export const LOCAL_SPARK = /^\$ .* --spark 'local/m;
/** The page asks its reader to create the topics with Kafka's own tool. */
export const CREATED_TOPIC =
  /^kafka-topics\.sh --bootstrap-server localhost:9092 --create --topic (\S+)(?: --config (\S+)=(\S+))?$/gm;

export function needsServer(markdown: string): boolean {
  const commands = [DATABASE, MYSQL, BROKER, REGISTRY, OBJECT_STORE];
  return commands.some((command) => markdown.includes(command)) || LOCAL_SPARK.test(markdown);
}
