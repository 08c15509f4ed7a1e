/** Servers for the pages whose sessions export the URL of one. All but the schema registry are real. */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { present } from '../../src/core/index.ts';
import { readPage } from '../../src/manual/index.ts';
import { Broker, Client, freePorts, whyNoKafka } from '../connectors/kafka/servers.ts';
import { MySqlServer, mysqlMissing } from '../connectors/mysql/server.ts';
import {
  failoverBin,
  PASSWORD,
  PostgresServer,
  postgresMissing,
} from '../connectors/postgres/server.ts';
import { S3Server, s3Missing } from '../connectors/s3/server.ts';
import { SPARK_VARIABLES } from '../servers/spark-variables.ts';
import {
  BROKER,
  CREATED_TOPIC,
  DATABASE,
  EMBEDDINGS,
  LOCAL_SPARK,
  MYSQL,
  OBJECT_STORE,
  REGISTRY,
} from './pages.ts';
import { startRegistry } from './schema-registry.ts';

const SPARK_SCRIPT = join(import.meta.dirname, '..', 'servers', 'spark.sh');
const EMBEDDINGS_SCRIPT = join(import.meta.dirname, '..', 'servers', 'embeddings.sh');
/** The developer's own settings must not send an example to AWS, or change its credentials. */
const NO_AWS_SETTINGS = {
  AWS_CONFIG_FILE: '/dev/null',
  AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
  AWS_IGNORE_CONFIGURED_ENDPOINT_URLS: 'false',
  AWS_PROFILE: '',
  AWS_SESSION_TOKEN: '',
};
/** The statements with which an administrator prepares the job's user, up to the end of their code block. */
const GRANTS = /^ALTER ROLE app [^`]+/m;

/** Kafka is slow to start, so the pages use one broker. They must take turns, because their topics overlap. */
let broker: Broker | null = null;

/** Why the examples of a page cannot run here, or null. */
export function missingServer(markdown: string): string | null {
  const noDatabase = markdown.includes(DATABASE) ? postgresMissing : null;
  const noMySql = markdown.includes(MYSQL) ? mysqlMissing : null;
  const noBroker = markdown.includes(BROKER) ? whyNoKafka : null;
  const noObjectStore = markdown.includes(OBJECT_STORE) ? s3Missing : null;
  const noSpark = LOCAL_SPARK.test(markdown) ? whyNoSpark() : null;
  const noModel = markdown.includes(EMBEDDINGS) ? whyNoModel() : null;
  return noDatabase ?? noMySql ?? noBroker ?? noObjectStore ?? noSpark ?? noModel;
}

function whyNoModel(): string | null {
  const isInstalled = spawnSync(EMBEDDINGS_SCRIPT, ['check']).status === 0;
  return isInstalled ? null : 'the model is not installed; run test/servers/embeddings.sh install';
}

function whyNoSpark(): string | null {
  const isInstalled = spawnSync(SPARK_SCRIPT, ['check']).status === 0;
  return isInstalled ? null : 'PySpark is not installed; run test/servers/spark.sh install';
}

/** The page with the addresses of empty servers, and the variables that its commands need. */
export async function withServers(
  t: ExecutionContext,
  markdown: string,
): Promise<{ text: string; variables: Record<string, string> }> {
  let text = markdown;
  const variables: Record<string, string> = {};
  if (text.includes(DATABASE)) {
    const url = await startDatabase(t, text.includes(EMBEDDINGS));
    text = text.replace(DATABASE, `$ export DB=${url}\n`);
    variables.PGPASSWORD = PASSWORD;
  }
  if (text.includes(MYSQL)) {
    const server = await startMariaDb(t, text);
    text = text.replace(MYSQL, `$ export DB=mysql://app@${server.address}/shop\n`);
    Object.assign(variables, server.variables);
  }
  if (text.includes(BROKER)) {
    text = text.replace(BROKER, `$ export KAFKA=${await createTopics(t, text)}\n`);
  }
  if (text.includes(REGISTRY)) {
    text = text.replace(REGISTRY, `$ export REGISTRY=${await startRegistry(t)}\n`);
  }
  if (text.includes(OBJECT_STORE)) {
    text = text.replace(
      OBJECT_STORE,
      `$ export AWS_ENDPOINT_URL_S3=${await startObjectStore(t)}\n`,
    );
    Object.assign(variables, NO_AWS_SETTINGS);
  }
  if (LOCAL_SPARK.test(text)) Object.assign(variables, sparkVariables());
  if (text.includes(EMBEDDINGS)) {
    const bin = execFileSync(EMBEDDINGS_SCRIPT, ['bin'], { encoding: 'utf8' }).trim();
    variables.PATH = [bin, process.env.PATH].join(delimiter);
  }
  return { text, variables };
}

/** Selects the Python that has PySpark. */
function sparkVariables(): Record<string, string> {
  const printPath = ['run', '-c', "import os; print(os.environ['PATH'])"];
  const PATH = execFileSync(SPARK_SCRIPT, printPath, { encoding: 'utf8' }).trim();
  return { PATH, ...SPARK_VARIABLES };
}

async function startObjectStore(t: ExecutionContext): Promise<string> {
  const server = new S3Server();
  t.teardown(() => server.remove());
  await server.start();
  return server.endpoint;
}

async function startDatabase(t: ExecutionContext, hasVectors: boolean): Promise<string> {
  const bin = hasVectors ? failoverBin() : null;
  const server = new PostgresServer(bin === null ? {} : { POSTGRES_BIN: bin });
  t.teardown(() => server.remove());
  await server.start();
  if (hasVectors) await server.sql(EMBEDDINGS);
  // A superuser would hide a privilege that the manual forgets, so the user gets only what the guide grants.
  const grants = readPage('postgres').match(GRANTS)?.[0];
  await server.sql(`CREATE ROLE app LOGIN PASSWORD '${PASSWORD}'`);
  await server.sql(
    present(grants, 'the guide has grants').replace('DATABASE shop', 'DATABASE postgres'),
  );
  return server.directUrl('', 'app').replace(/\/$/, '');
}

/** The user gets only what the page grants. */
async function startMariaDb(t: ExecutionContext, markdown: string): Promise<MySqlServer> {
  const server = new MySqlServer('mariadb');
  t.teardown(() => server.remove());
  await server.start();
  const grants = present(markdown.match(/^GRANT [^`]+/m)?.[0], 'the page has grants');
  const user = `CREATE USER app IDENTIFIED BY '${server.variables.MYSQL_PWD}'`;
  server.sql(`CREATE DATABASE shop; ${user}; ${grants}`);
  return server;
}

async function sharedBroker(): Promise<Broker> {
  if (broker === null) {
    const [port] = await freePorts(1);
    broker = new Broker(mkdtempSync(join(tmpdir(), 'rainstorm-kafka-')), port);
    await broker.start();
  }
  return broker;
}

export async function removeBroker(): Promise<void> {
  if (broker === null) return;
  await broker.kill();
  rmSync(broker.dir, { recursive: true, force: true });
}

/** Creates the topics of a page for the duration of the test, and returns the URL of the broker. */
async function createTopics(t: ExecutionContext, markdown: string): Promise<string> {
  const { address } = await sharedBroker();
  const client = new Client(address);
  t.teardown(() => client.close());
  for (const [, topic, setting, value] of markdown.matchAll(CREATED_TOPIC)) {
    await client.create(topic, 1, setting === undefined ? {} : { [setting]: value });
    t.teardown(() => client.call('delete', topic));
  }
  return `kafka://${address}`;
}
