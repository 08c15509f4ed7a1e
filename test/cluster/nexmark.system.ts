/**
 * The queries of operators/examples/nexmark give the rows that DuckDB computes.
 *
 * All of them run under plain Python, and two locally in the engine. With RAINSTORM_SOAK_EVENTS, which
 * `npm run soak -- nexmark` sets, every query runs in every mode, also on a cluster.
 */
import { execFile } from 'node:child_process';
import { copyFileSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test, { type ExecutionContext } from 'ava';
import { command } from '../cli/helpers.ts';
import { PythonProcess } from '../connectors/python-process.ts';
import { projectRoot } from '../helpers/processes.ts';
import { Cluster } from './cluster.ts';

const { RAINSTORM_SOAK_EVENTS: soakEvents, RAINSTORM_SOAK_SEED: seed = '1' } = process.env;
const LAKE_TOOLS = join(projectRoot, 'test', 'servers', 'lake-tools.sh');
const folder = join(projectRoot, 'operators', 'examples', 'nexmark');
const queries = readdirSync(folder).flatMap((name) => /^q\d+(?=\.py$)/.exec(name) ?? []);
const chosen = (...few: string[]): string[] => (soakEvents === undefined ? few : queries);
const script = (name: string): string => join(folder, `${name}.py`);

const data = mkdtempSync(join(tmpdir(), 'rainstorm-nexmark-'));
let inputs: string[] = [];
let oracle: PythonProcess;
let cluster: Promise<Cluster> | undefined;

async function python(...args: string[]): Promise<string> {
  const env = {
    ...process.env,
    PYTHONPATH: join(projectRoot, 'operators'),
    PYTHONIOENCODING: 'utf-8',
  };
  const options = { cwd: data, env, maxBuffer: Infinity };
  return (await promisify(execFile)('python3', ['-B', ...args], options)).stdout;
}

async function rainstorm(...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await command(data, words);
  if (code !== 0) throw new Error(`rainstorm ${words.join(' ')} ended with ${code}: ${stderr}`);
  return stdout;
}

/** The oracle's report: a summary line, and examples of the rows that differ. */
function compare(query: string, rows: string): Promise<string> {
  const path = join(data, 'result.jsonl');
  writeFileSync(path, rows);
  return oracle.ask([data, query, path]);
}

async function isExact(t: ExecutionContext, query: string, rows: string): Promise<void> {
  t.regex(await compare(query, rows), /^q\d+: [1-9]\d* rows expected, 0 missing, 0 unexpected\n$/);
}

async function startCluster(): Promise<Cluster> {
  const started = await Cluster.make();
  const [{ address }] = await started.grow(3);
  await started.voters(3);
  await started.whole();
  for (const name of inputs) await rainstorm('fs', 'create', name, name, '--cluster', address);
  return started;
}

test.before(async () => {
  await promisify(execFile)(LAKE_TOOLS, ['install']);
  const server = join(import.meta.dirname, 'nexmark_oracle.py');
  oracle = new PythonProcess(LAKE_TOOLS, ['run', server, script('oracle')]);
  await python(script('generate'), '.', '--events', soakEvents ?? '4000', '--seed', seed);
  inputs = readdirSync(data);
  // In their own folder, they belong to the project of the package, whose imports each run would scan.
  for (const query of queries) copyFileSync(script(query), join(data, `${query}.py`));
});

test.after.always(async () => {
  await oracle?.close();
  await (await cluster)?.close();
  rmSync(data, { recursive: true });
});

test.serial('there are 16 queries, and the oracle reports a wrong row', async (t) => {
  t.is(queries.length, 16);
  t.regex(await compare('q4', '{"category": 10, "average": 1}\n'), /5 missing, 1 unexpected/);
});

for (const query of queries) {
  test.serial(`${query} under plain Python`, async (t) => {
    await isExact(t, query, await python(script(query)));
  });
}

for (const [tasks, locally, onNodes] of [
  [1, chosen('q5'), chosen()],
  [4, chosen('q9'), chosen()],
] as const) {
  for (const query of locally) {
    test.serial(`${query} locally with --tasks ${tasks}`, async (t) => {
      await isExact(t, query, await rainstorm('run', `${query}.py`, '--tasks', `${tasks}`));
    });
  }
  for (const query of onNodes) {
    test.serial(`${query} on three nodes with --tasks ${tasks}`, async (t) => {
      t.timeout(600_000);
      cluster ??= startCluster();
      const where = ['--cluster', (await cluster).nodes[0].address];
      const sink = `${query}-${tasks}.jsonl`;
      await rainstorm('run', `${query}.py`, '--tasks', `${tasks}`, '--to', sink, ...where);
      await isExact(t, query, await rainstorm('fs', 'cat', sink, ...where));
    });
  }
}
