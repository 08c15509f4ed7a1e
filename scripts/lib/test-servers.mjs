/** Installs the servers and libraries that the tiers of the tests use. They go into the user's cache, once, without root. */
import { delimiter, join } from 'node:path';
import { run } from './children.mjs';
import { environment, root } from './setup.mjs';

const SERVICES = ['services'];
const SERVICES_AND_RELEASE = ['services', 'release'];

/** The scripts of test/servers. Tests look for the programs of those with `isOnPath` on the PATH. */
const INSTALLERS = [
  { script: 'embeddings.sh', what: 'an embedding model and pgvector', tiers: SERVICES },
  { script: 'jupyter.sh', what: 'a Jupyter kernel', tiers: SERVICES },
  { script: 'kafka.sh', what: 'Kafka', tiers: SERVICES_AND_RELEASE },
  { script: 'kubernetes.sh', what: 'Kubernetes and Helm', tiers: ['release'] },
  {
    script: 'lake-tools.sh',
    what: 'DuckDB, PyArrow, pandas and Polars',
    tiers: SERVICES_AND_RELEASE,
  },
  { script: 'mysql.sh', what: 'MySQL and MariaDB', tiers: SERVICES },
  { script: 'messaging.sh', what: 'NATS and Mosquitto', tiers: SERVICES },
  { script: 'postgres.sh', what: 'PostgreSQL', tiers: SERVICES_AND_RELEASE, isOnPath: true },
  { script: 'prometheus.sh', what: 'Prometheus', tiers: SERVICES, isOnPath: true },
  { script: 'redis.sh', what: 'Redis', tiers: SERVICES },
  { script: 's3.sh', what: 'the S3 server', tiers: SERVICES_AND_RELEASE },
  { script: 'spark.sh', what: 'Spark', tiers: SERVICES_AND_RELEASE },
  { script: 'spark-lakes.sh', what: 'Spark with Iceberg and Delta Lake', tiers: ['release'] },
  { script: 'table-formats.sh', what: 'deltalake and pyiceberg', tiers: SERVICES_AND_RELEASE },
];

/**
 * Installs what `tiers` need, and adds its programs to this process's PATH. A failure is printed with its remedy and
 * ends nothing: the tests that need the tool are then listed as skipped.
 */
export async function installTestServers(tiers) {
  const needed = INSTALLERS.filter((installer) =>
    installer.tiers.some((tier) => tiers.includes(tier)),
  );
  await Promise.all(needed.map(install));
  for (const { script } of needed.filter(({ isOnPath }) => isOnPath)) {
    const { code, output } = await runScript(script, 'bin');
    if (code === 0) process.env.PATH = [output.trim(), process.env.PATH].join(delimiter);
  }
}

async function install({ script, what }) {
  if ((await runScript(script, 'check')).code === 0) return;
  console.error(`setup: installing ${what}`);
  const { code, output } = await runScript(script, 'install');
  if (code !== 0) console.error(`setup: cannot install ${what}: ${output.trim()}`);
}

function runScript(script, command) {
  return run(join(root, 'test/servers', script), [command], { cwd: root, env: environment() });
}
