/** Installs the servers and libraries that tests use and that need no root. They go into the user's cache, once. */
import { join } from 'node:path';
import { run } from './children.mjs';
import { environment, root } from './setup.mjs';

const INSTALLERS = {
  'jupyter.sh': 'a Jupyter kernel',
  'kafka.sh': 'Kafka',
  'lake-tools.sh': 'DuckDB, PyArrow, pandas and Polars',
  's3.sh': 'the S3 server',
  'table-formats.sh': 'deltalake and pyiceberg',
};

/** A failure is printed and ends nothing: the tests that need the tool are then listed as skipped. */
export async function installTestServers(tiers) {
  if (!tiers.some((tier) => ['services', 'system', 'release'].includes(tier))) return;
  const options = { cwd: root, env: environment() };
  const installs = Object.entries(INSTALLERS).map(async ([name, what]) => {
    const script = join(root, 'test/servers', name);
    if ((await run(script, ['check'], options)).code === 0) return;
    console.error(`setup: installing ${what}`);
    const { code, output } = await run(script, ['install'], options);
    if (code !== 0) console.error(`setup: cannot install ${what}: ${output.trim()}`);
  });
  await Promise.all(installs);
}
